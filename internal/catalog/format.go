package catalog

import (
	"iter"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// Formats of commands. A replica stops at a command it does not know, so the leader appends only what every
// registered storage node reads. Release ca13603 reads up to format 7, and df62596 up to format 8.
const (
	// FormatNames brought names that only quotes make names, new tables' options, and several changes of a table at once, FormatDefine the definitions of a
	// transaction, FormatKept brought to receipts what
	// storages keep of deleted files, FormatIndexes brought indexes, FormatVerifiers what SCRAM checks passwords with, FormatAudit the records of the audit
	// log, FormatKeys API keys, FormatSessions refresh tokens that are good once, FormatTopics topics, FormatViews views, FormatSecrets what gateways keep together. FormatSettled
	// brought no command: nodes say whether what they confirmed of an erasure still stands.
	FormatNames     = 8
	FormatDefine    = 8
	FormatKept      = 8
	FormatIndexes   = 8
	FormatVerifiers = 8
	FormatAudit     = 8
	FormatSettled   = 8
	FormatKeys      = 8
	FormatSessions  = 8
	FormatTopics    = 8
	FormatViews     = 8
	FormatSecrets   = 8
	// FormatPrivileges added topic grants, options in CREATE NAMESPACE, the names of erased accounts, and policies that
	// follow RESTORE … AS.
	FormatPrivileges = 9
	// FormatLogins added BindLogin.
	FormatLogins = 9
	// FormatBackfill added Column.backfill_job.
	FormatBackfill = 9
	// FormatTypes added arrays and enums.
	FormatTypes = 9
	// Format is the newest, for Node.format.
	Format = FormatPrivileges
)

// needsPrivilegesFormat reports whether a command has a field that format 9 added.
func needsPrivilegesFormat(c *catalogv1.Command) bool {
	restored := slices.ContainsFunc(c.GetRestoreTable().GetTable().GetPolicies(), func(p *catalogv1.Policy) bool {
		return len(p.GetUsingFormerNamespaces())+len(p.GetCheckFormerNamespaces()) > 0
	})
	backfills := func(a *catalogv1.AlterTable) bool { return a.GetAddColumn().GetBackfillJob() != "" }
	return restored || backfills(c.GetAlterTable()) || slices.ContainsFunc(c.GetAlterTable().GetMore(), backfills) || c.GetCreateNamespace().GetOptions() != "" ||
		c.GetCreateTopic().GetTopic().GetGrants() != nil || c.GetRestoreTopic().GetTopic().GetGrants() != nil ||
		c.GetAlterTopic().GetGrant() != nil || c.GetAlterTopic().GetRevoke() != nil ||
		c.GetFinishErase().GetRememberName() || c.GetDisownUser() != nil || c.GetCreateNamespace().GetDatabase() != "" || c.GetBindLogin() != nil ||
		slices.ContainsFunc(c.GetDefine().GetCommands(), needsPrivilegesFormat)
}

// formatOfTypes is the format that the types in a command need.
func formatOfTypes(c *catalogv1.Command) (format uint32) {
	if c.GetCreateType() != nil || c.GetAlterType() != nil || c.GetDropType() != nil || len(c.GetFinishRestore().GetTypes()) > 0 {
		format = FormatTypes
	}
	columns := slices.Concat(c.GetCreateTable().GetTable().GetColumns(), c.GetRestoreTable().GetTable().GetColumns())
	for _, v := range append([]*catalogv1.View{c.GetCreateView().GetView()}, c.GetFinishRestore().GetViews()...) {
		if columns = append(columns, v.GetColumns()...); len(v.GetTypes()) > 0 {
			format = FormatTypes
		}
	}
	for _, a := range append([]*catalogv1.AlterTable{c.GetAlterTable()}, c.GetAlterTable().GetMore()...) {
		columns = append(columns, a.GetAddColumn(), &catalogv1.Column{Type: a.GetModifyColumn().GetType()})
	}
	for _, column := range columns {
		format = max(format, TypeKind(column.GetType().GetKind()).Info().Format, TypeKind(column.GetType().GetElement()).Info().Format)
	}
	for _, one := range c.GetDefine().GetCommands() {
		format = max(format, formatOfTypes(one))
	}
	return format
}

// FormatOf is the format that a node must read to apply a command; 0 when every released node does.
func FormatOf(c *catalogv1.Command) uint32 { return max(formatOfFields(c), formatOfTypes(c)) }

func formatOfFields(c *catalogv1.Command) uint32 {
	if needsPrivilegesFormat(c) || needsExpressionFormat(c) {
		return FormatPrivileges
	}
	newer := HasVerifier(c)
	switch k := c.GetCommand().(type) {
	case *catalogv1.Command_UseFormat:
		return k.UseFormat.GetFormat()
	case *catalogv1.Command_InitCluster:
		return k.InitCluster.GetFormat()
	case *catalogv1.Command_CreateTable:
		newer = newerTable(k.CreateTable.GetTable())
	case *catalogv1.Command_RestoreTable:
		newer = newerTable(k.RestoreTable.GetTable())
	case *catalogv1.Command_AlterTable:
		newer = newerChange(k.AlterTable)
	case *catalogv1.Command_CreateNamespace:
		newer = k.CreateNamespace.GetWrittenName() != ""
	case *catalogv1.Command_AlterNamespace, *catalogv1.Command_Define, *catalogv1.Command_WriteAudit, *catalogv1.Command_SetApiKey, *catalogv1.Command_UseRefreshToken,
		*catalogv1.Command_CreateTopic, *catalogv1.Command_AlterTopic, *catalogv1.Command_DropTopic, *catalogv1.Command_RestoreTopic,
		*catalogv1.Command_CreateView, *catalogv1.Command_AlterView, *catalogv1.Command_DropView, *catalogv1.Command_SetGatewaySecret:
		newer = true
	case *catalogv1.Command_DropNamespace:
		newer = k.DropNamespace.GetCascade()
	case *catalogv1.Command_DropTable:
		newer = k.DropTable.GetCascade()
	case *catalogv1.Command_FinishRestore:
		newer = len(k.FinishRestore.GetViews()) > 0
	case *catalogv1.Command_RestoreAccounts:
		newer = newer || slices.ContainsFunc(k.RestoreAccounts.GetUsers(), func(u *catalogv1.User) bool { return len(u.GetApiKeys()) > 0 })
	case *catalogv1.Command_TablePurged:
		newer = k.TablePurged.GetIndexId() != 0
	case *catalogv1.Command_UpdateErasure:
		tells := func(b *catalogv1.ErasedBackup) bool { return b.GetKept() != "" }
		newer = len(k.UpdateErasure.GetKept()) > 0 || slices.ContainsFunc(k.UpdateErasure.GetBackups(), tells)
	}
	if newer || c.GetAudit() != nil {
		return FormatNames
	}
	return 0
}

// HoldsReplicas reports whether nodes of a role hold replicas.
func HoldsReplicas(role string) bool { return role == "storage" || role == "allinone" }

// ReadByAll is the highest format of Raft entries that all storage nodes among some read; newest where there is none.
func ReadByAll(newest uint32, nodes iter.Seq[*catalogv1.Node]) uint32 {
	for n := range nodes {
		if HoldsReplicas(n.GetRole()) {
			newest = min(newest, n.GetFormat())
		}
	}
	return newest
}

// CheckFormat refuses a command that some storage node does not read. Who sends one asks as well as who logs it: an older leader does not see the
// fields that are new, and would log them for newer replicas to obey.
func CheckFormat(c *catalogv1.Command, nodes iter.Seq[*catalogv1.Node]) error {
	if f, all := FormatOf(c), ReadByAll(Format, nodes); f > all {
		return dberr.New(dberr.Unsupported, "the command needs storage format %d, but a storage node supports only format %d: upgrade all nodes first", f, all)
	}
	return nil
}

// Tables that are made while some storage node has an older version are as that version makes them: names are folded, and lengths do not
// count. What it cannot express at all has FormatNames.

// Older takes from a table what versions before FormatNames do not know and ignored in statements.
func Older(p *catalogv1.Table) {
	if PlainName(p.GetWrittenName()) {
		p.WrittenName = ""
	}
	for _, c := range p.GetColumns() {
		OlderColumn(c)
	}
	if o := p.GetOptions(); o != nil {
		o.ForgetDeleted = false
	}
	WithoutOwnIndexes(p)
}

// WithoutOwnIndexes leaves out of a new table the index that it would get by itself, which has no name yet. What a statement asked for stays.
func WithoutOwnIndexes(p *catalogv1.Table) {
	p.Indexes = slices.DeleteFunc(p.GetIndexes(), func(x *catalogv1.Index) bool { return !x.GetUnique() && x.GetName() == "" })
}

// OlderColumn is Older for a column.
func OlderColumn(c *catalogv1.Column) {
	if PlainName(c.GetWrittenName()) {
		c.WrittenName = ""
	}
	c.Missing = nil
	olderType(c.GetType())
}

func olderType(t *catalogv1.Type) {
	if t != nil {
		t.Length, t.Padded, t.Fraction = 0, false, nil
	}
}

// OlderChange is Older for a change of a table.
func OlderChange(c *catalogv1.AlterTable) {
	switch k := c.GetChange().(type) {
	case *catalogv1.AlterTable_AddColumn:
		OlderColumn(k.AddColumn)
	case *catalogv1.AlterTable_RenameColumn:
		if PlainName(k.RenameColumn.GetWrittenTo()) {
			k.RenameColumn.WrittenTo = ""
		}
	case *catalogv1.AlterTable_ModifyColumn:
		olderType(k.ModifyColumn.GetType())
	}
}

// newerTable reports whether only nodes of FormatNames can make a table. Letters and lengths that older ones do not know they keep, so nodes may go back
// behind these.
func newerTable(p *catalogv1.Table) bool {
	newer := p.GetWrittenName() != "" && !PlainName(p.GetWrittenName()) || p.GetOptions().GetMaxStreamSizeBytes() != 0 || len(p.GetIndexes()) > 0 ||
		len(p.GetPolicies()) > 0 || p.GetRowSecurity() != 0 || len(p.GetChecks()) > 0
	for _, c := range p.GetColumns() {
		newer = newer || c.GetWrittenName() != "" && !PlainName(c.GetWrittenName()) || newerDefault(c.GetDefault())
	}
	return newer
}

// newerChange reports whether only nodes of FormatNames can alter a table so.
func newerChange(c *catalogv1.AlterTable) bool {
	if len(c.GetMore()) > 0 || c.GetCascade() {
		return true
	}
	switch k := c.GetChange().(type) {
	case *catalogv1.AlterTable_RenameTable, *catalogv1.AlterTable_CreateIndex, *catalogv1.AlterTable_DropIndex, *catalogv1.AlterTable_RenameIndex,
		*catalogv1.AlterTable_CreatePolicy, *catalogv1.AlterTable_AlterPolicy, *catalogv1.AlterTable_DropPolicy, *catalogv1.AlterTable_RowSecurity,
		*catalogv1.AlterTable_AddCheck, *catalogv1.AlterTable_DropCheck:
		return true
	case *catalogv1.AlterTable_AddColumn:
		a := k.AddColumn
		return a.GetWrittenName() != "" || len(a.GetMissing()) > 0 || newerType(a.GetType()) || newerDefault(a.GetDefault())
	case *catalogv1.AlterTable_RenameColumn:
		return k.RenameColumn.GetWrittenTo() != "" || len(k.RenameColumn.GetChecks()) > 0
	case *catalogv1.AlterTable_ModifyColumn:
		return newerType(k.ModifyColumn.GetType())
	case *catalogv1.AlterTable_SetDefault:
		return newerDefault(k.SetDefault.GetDefault())
	}
	return false
}

func newerDefault(d *catalogv1.Default) bool {
	return d.GetKind() > catalogv1.DefaultKind_DEFAULT_KIND_CURRENT_USER
}

func newerType(t *catalogv1.Type) bool {
	return t != nil && (t.Length != 0 || t.Padded || t.Fraction != nil)
}
