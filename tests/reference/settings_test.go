package referencetest

import (
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/config"
	"github.com/kalamdb/kalamdb-go/internal/host"
	"github.com/kalamdb/kalamdb-go/services/allinone"
	"github.com/kalamdb/kalamdb-go/services/gateway"
	"github.com/kalamdb/kalamdb-go/services/live"
	"github.com/kalamdb/kalamdb-go/services/query"
	"github.com/kalamdb/kalamdb-go/services/storage"
)

// sizedByMemory are the settings whose default depends on the machine. Their descriptions give the rule.
var sizedByMemory = []string{"storage.cache_bytes", "storage.memtable_bytes", "storage.segment_cache_bytes",
	"storage.statement_memory_bytes", "storage.account_memory_bytes", "storage.statements_memory_bytes"}

func settingsPage(p *page) {
	keys := map[string]config.Key{}
	// Where programs share a setting, the last one, the all-in-one server, provides the default.
	for _, program := range []host.Program{storage.Program("", nil), query.Program(""), live.Program(""), gateway.Program(""), allinone.Program("")} {
		for _, key := range config.Keys(program.Settings) {
			keys[key.Name] = key
		}
	}
	rows, aliases := map[string][][]string{}, [][]string{}
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		key := keys[name]
		section, _, _ := strings.Cut(name, ".")
		if !slices.Contains(allinone.Sections, section) {
			p.t.Errorf("the section of %s is not in allinone.Sections", name)
		}
		value := code(key.Value())
		if slices.Contains(sizedByMemory, name) {
			value = "automatic"
		}
		kind := strings.Replace(key.Kind(), "true|false", "boolean", 1)
		if key.Secret {
			kind = "secret " + kind
		}
		rows[section] = append(rows[section], []string{code(name), kind, value, plainText(key.Doc)})
		for _, alias := range key.Env[1:] {
			variable, unit, _ := strings.Cut(alias, "=")
			aliases = append(aliases, []string{code(name), code(variable) + map[string]string{"h": " (hours)", "s": " (seconds)"}[unit]})
		}
	}
	for _, section := range allinone.Sections {
		p.heading(2, code(section))
		p.table(rows[section], "Setting", "Type", "Default", "Description")
	}
	p.heading(2, "Alternative environment variables")
	p.paragraph("These settings also have a second variable. If both are set, the regular variable wins.")
	p.table(aliases, "Setting", "Variable")
}
