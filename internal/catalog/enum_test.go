package catalog

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// FuzzRankBetween inserts values at the places that the input names. Every rank must lie between its neighbors.
func FuzzRankBetween(f *testing.F) {
	f.Add(bytes.Repeat([]byte{0}, LabelsMax))
	f.Add(bytes.Repeat([]byte{1}, LabelsMax))
	f.Add(bytes.Repeat([]byte{255}, LabelsMax))
	f.Add([]byte("any order of places"))
	f.Fuzz(func(t *testing.T, places []byte) {
		ranks := [][]byte{nil, nil} // the bounds
		for _, place := range places[:min(len(places), LabelsMax)] {
			at := 1 + int(place)%(len(ranks)-1)
			if place == 255 {
				at = len(ranks) - 1
			}
			low, high := ranks[at-1], ranks[at]
			rank := RankBetween(low, high)
			if bytes.Compare(low, rank) >= 0 || high != nil && bytes.Compare(rank, high) >= 0 || rank[len(rank)-1] == 0 {
				t.Fatalf("%x is between %x and %x", rank, low, high)
			}
			ranks = slices.Insert(ranks, at, rank)
		}
	})
}

// Plans carry types as JSON. The receiver must get a type that is equal by ==.
func TestAnEnumSurvivesAPlan(t *testing.T) {
	sent := ArrayOf(Type{Kind: Enum, Enum: EnumFromProto(&catalogv1.EnumType{Id: 7, Namespace: "app", Name: "mood", Labels: NewLabels([]string{"sad", ""})})})
	raw, err := json.Marshal(sent)
	var got Type
	if err == nil {
		err = json.Unmarshal(raw, &got)
	}
	if err != nil || got != sent {
		t.Errorf("%s gives %v, %v", raw, got, err)
	}
}

func TestArraysAndEnumsNeedTheirFormat(t *testing.T) {
	array := &catalogv1.Column{Name: "a", Type: TypeToProto(ArrayOf(Type{Kind: Text}))}
	for _, c := range []*catalogv1.Command{
		{Command: &catalogv1.Command_CreateType{CreateType: &catalogv1.CreateType{}}},
		{Command: &catalogv1.Command_AlterType{AlterType: &catalogv1.AlterType{}}},
		{Command: &catalogv1.Command_DropType{DropType: &catalogv1.DropType{}}},
		{Command: &catalogv1.Command_CreateTable{CreateTable: &catalogv1.CreateTable{Table: &catalogv1.Table{Columns: []*catalogv1.Column{array}}}}},
		{Command: &catalogv1.Command_AlterTable{AlterTable: &catalogv1.AlterTable{Change: &catalogv1.AlterTable_AddColumn{AddColumn: array}}}},
	} {
		if got := FormatOf(c); got != FormatTypes {
			t.Errorf("%v needs format %d", c, got)
		}
	}
}
