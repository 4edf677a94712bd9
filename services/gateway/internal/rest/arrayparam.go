package rest

import (
	"bytes"
	"encoding/json"

	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// arrayParam sends a list as its JSON text, which = ANY($1) reads, and which is the value of an array or a JSON column. For BYTES the query role takes the numbers as
// bytes: results show them so.
func arrayParam(number int, list []any) (*queryv1.Param, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(list); err != nil {
		return nil, invalidParameter("parameter $%d cannot be written as JSON", number)
	}
	p, err := paramOf(number, string(bytes.TrimSpace(text.Bytes())))
	if err == nil {
		p.Form = queryv1.ParamForm_PARAM_FORM_ARRAY
	}
	return p, err
}
