package sqlfront

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// TargetOf names what a statement is about, for the audit log: its table, account, storage and the like. Empty: nothing in particular. Names of tables have a
// namespace where the statement has one, or else the given one.
func TargetOf(s Statement, namespace string) string {
	table := func(names ...ast.Name) string {
		texts := make([]string, 0, len(names))
		for _, n := range names {
			if n.Name == "" {
				continue
			}
			if n.Namespace == "" {
				n.Namespace = namespace
			}
			texts = append(texts, n.Namespace+"."+n.Name)
		}
		return strings.Join(texts, ", ")
	}
	if names := objectsOf(s); names != nil {
		return table(names...)
	}
	switch s := s.(type) {
	case *CreateTable:
		return table(s.Table)
	case *AlterTable:
		return table(s.Table)
	case *DropTable:
		return table(s.Table)
	case *CreateIndex:
		return table(s.Table)
	case *DropIndex:
		return table(s.Indexes...)
	case *RenameIndex:
		return table(s.Index)
	case *CreatePolicy:
		return table(s.On)
	case *AlterPolicy:
		return table(s.On)
	case *DropPolicy:
		return table(s.On)
	case *Flush:
		return table(s.Table)
	case *Compact:
		return table(s.Table)
	case *Select:
		return table(s.Tree.Reads()...)
	case *Subscribe:
		return table(s.Select.Tree.Reads()...)
	case *Insert:
		return table(s.Table)
	case *Update:
		return table(s.Table)
	case *Delete:
		return table(s.Table)
	case *Truncate:
		return table(s.Tables...)
	case *Copy:
		return table(s.Table)
	case *Explain:
		return TargetOf(s.Inner, namespace)
	}
	return otherTarget(s)
}

// objectsOf returns the views, types or topics that a statement is about; nil when it is about none.
func objectsOf(s Statement) []ast.Name {
	switch s := s.(type) {
	case *CreateView:
		return []ast.Name{s.View}
	case *AlterView:
		return []ast.Name{s.View}
	case *DropView:
		return s.Views
	case *CreateEnum:
		return []ast.Name{s.Type}
	case *AddEnumValue:
		return []ast.Name{s.Type}
	case *RenameEnumValue:
		return []ast.Name{s.Type}
	case *RenameType:
		return []ast.Name{s.Type}
	case *DropType:
		return s.Types
	case *CreateTopic:
		return []ast.Name{s.Topic}
	case *AlterTopic:
		return []ast.Name{s.Topic}
	case *GrantTopic:
		return []ast.Name{s.Topic}
	case *DropTopic:
		return []ast.Name{s.Topic}
	case *ClearTopic:
		return []ast.Name{s.Topic}
	case *ResetGroup:
		return []ast.Name{s.Topic}
	case *Consume:
		return []ast.Name{s.Topic}
	case *Ack:
		return []ast.Name{s.Topic}
	}
	return nil
}

// otherTarget is TargetOf for statements that are not about tables.
func otherTarget(s Statement) string {
	switch s := s.(type) {
	case *CreateNamespace:
		return s.Namespace
	case *AlterNamespace:
		return s.Namespace
	case *DropNamespace:
		return s.Namespace
	case *CreateDatabase:
		return s.Database
	case *DropDatabase:
		return s.Database
	case *CreateStorage:
		return s.ID
	case *AlterStorage:
		return s.ID
	case *DropStorage:
		return s.ID
	case *CheckStorage:
		return s.ID
	case *KillJob:
		return s.ID
	case *KillLiveQuery:
		return s.ID
	case *ShowReceipt:
		return s.ID
	case *Backup:
		return s.Path
	case *Restore:
		return s.Path
	case *ShowBackup:
		return s.Path
	case *Cluster:
		if s.Number > 0 {
			return strconv.FormatUint(s.Number, 10)
		}
	}
	return SubjectOf(s)
}

// SubjectOf is the account that a statement is about; empty where it is about none.
func SubjectOf(s Statement) string {
	switch s := s.(type) {
	case *CreateUser:
		return s.User
	case *AlterUser:
		return s.User
	case *DropUser:
		return s.User
	case *EraseUser:
		return s.User
	case *RestoreUser:
		return s.User
	case *RestoreUserRows:
		return s.User
	case *ExecuteAs:
		return s.User
	}
	return ""
}
