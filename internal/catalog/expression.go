package catalog

import (
	"slices"

	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// TypedCall is the name of the call in expr.v1 that carries any node of a typed tree, in version 1 of its form: see
// package predicate. Nodes of released versions refuse it as an unknown function.
const TypedCall = "typed/1"

// FormatExpressions added typed calls in constraints, policies and topics, and defaults that are expressions.
const FormatExpressions = 9

// HasTypedCall reports whether only nodes of FormatExpressions can evaluate an expression.
func HasTypedCall(e *exprv1.Expr) bool {
	return e.GetCall().GetName() == TypedCall || slices.ContainsFunc(e.GetCall().GetArgs(), HasTypedCall)
}

// needsExpressionFormat reports whether a command stores an expression that format 9 added.
func needsExpressionFormat(c *catalogv1.Command) bool {
	return tableHasExpression(c.GetCreateTable().GetTable()) || tableHasExpression(c.GetRestoreTable().GetTable()) ||
		changeHasExpression(c.GetAlterTable()) || sourceIsTyped(c.GetAlterTopic().GetAddSource()) ||
		slices.ContainsFunc(c.GetRestoreTopic().GetTopic().GetSources(), sourceIsTyped) ||
		slices.ContainsFunc(c.GetDefine().GetCommands(), needsExpressionFormat)
}

func tableHasExpression(t *catalogv1.Table) bool {
	return slices.ContainsFunc(t.GetColumns(), columnHasExpression) || slices.ContainsFunc(t.GetChecks(), checkIsTyped)
}

func changeHasExpression(a *catalogv1.AlterTable) bool {
	return columnHasExpression(a.GetAddColumn()) || a.GetSetDefault().GetDefault().GetExpression() != nil ||
		checkIsTyped(a.GetAddCheck()) || slices.ContainsFunc(a.GetMore(), changeHasExpression)
}

func columnHasExpression(c *catalogv1.Column) bool {
	return c.GetDefault().GetExpression() != nil || c.GetBackfillExpression() != nil
}

func checkIsTyped(c *catalogv1.Check) bool        { return HasTypedCall(c.GetFilter()) }
func sourceIsTyped(s *catalogv1.TopicSource) bool { return HasTypedCall(s.GetFilter()) }
