package session

// Release df62596 accepted some spellings that PostgreSQL's grammar refuses, such as SET statement_timeout = 5s. A
// statement that was refused arrives here and is rewritten in PostgreSQL's spelling, if it is one of those. The patterns
// are frozen: they describe that release, and new syntax does not belong here.

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

const releasedName = `("[^"]+"|[a-z0-9_]+)`

var (
	quotedOrComment = regexp.MustCompile(`(?s)'[^']*'|"[^"]*"|\$\$.*?\$\$|--[^\r\n]*|/\*.*?\*/|;`)
	parameter       = regexp.MustCompile(`^\$\d+$`)
)

// releasedForms are tried in order. rewrite gets the submatches, and returns "" if the statement was not accepted.
var releasedForms = []struct {
	pattern *regexp.Regexp
	rewrite func(m []string) string
}{
	{regexp.MustCompile(`(?is)^SET\s+(SESSION\s+|LOCAL\s+)?(TIME\s+ZONE|SESSION\s+AUTHORIZATION|[a-z_.]+)(?:\s*=\s*|\s+TO\s+|\s+)(.+)$`), respellSet},
	{regexp.MustCompile(`(?is)^(SELECT\s.*\bset_config\s*\(.*,\s*)(on|off|yes|no|[tfyn])(\s*\)[\sa-z_"]*)$`),
		func(m []string) string { return m[1] + "'" + m[2] + "'" + m[3] }},
	{regexp.MustCompile(`(?is)^(DECLARE\s+)` + releasedName + `(\s.+)$`), quoteName},
	{regexp.MustCompile(`(?is)^(PREPARE\s+)` + releasedName + `\s*(?:\(\s*\))?(.+)$`), quoteName},
	{regexp.MustCompile(`(?is)^(EXECUTE\s+)` + releasedName + `\s*(?:\(\s*\))?(.*)$`), quoteName},
	{regexp.MustCompile(`(?is)^(DEALLOCATE\s+(?:PREPARE\s+)?|CLOSE\s+|SAVEPOINT\s+|(?:RELEASE|(?:ROLLBACK|ABORT)(?:\s+WORK|\s+TRANSACTION)?\s+TO)\s+(?:SAVEPOINT\s+)?)` +
		releasedName + `()$`), quoteName},
	{regexp.MustCompile(`(?is)^((?:FETCH|MOVE)\s+(?:FORWARD\s+|NEXT\s+)?)(?:(\d+|ALL)\s+)?(?:FROM\s+|IN\s+)?` + releasedName + `$`), respellFetch},
	{regexp.MustCompile(`(?is)^UNLISTEN\b`), func([]string) string { return "UNLISTEN *" }},
}

// respell returns "" for a text that is not one statement in a released spelling.
func respell(sql string) string {
	several := false
	sql = quotedOrComment.ReplaceAllStringFunc(sql, func(found string) string {
		if found[0] == '-' || found[0] == '/' {
			return " "
		}
		return found
	})
	sql = strings.Trim(sql, "; \t\r\n\f\v")
	for _, found := range quotedOrComment.FindAllString(sql, -1) {
		several = several || found == ";"
	}
	for _, form := range releasedForms {
		if m := form.pattern.FindStringSubmatch(sql); m != nil && !several {
			return form.rewrite(m)
		}
	}
	return ""
}

// respellSet takes all the text after the name as the value.
func respellSet(m []string) string {
	name, value := strings.Join(strings.Fields(strings.ToLower(m[2])), "_"), m[3]
	switch name {
	case "time_zone":
		name = "timezone"
	case "authorization": // SESSION was taken for the scope.
		name = "session_authorization"
	case "names":
		name = "client_encoding"
	}
	known, err := declared(name)
	if err != nil || parameter.MatchString(value) || strings.ContainsAny(quotedOrComment.ReplaceAllString(value, ""), `'"`) {
		return ""
	}
	switch quote := value[:1]; {
	case name == "timezone" && strings.HasPrefix(strings.ToLower(value), "interval"):
		return "SET " + m[1] + "TIME ZONE " + value
	case strings.EqualFold(value, "default"):
		return "SET " + m[1] + `"` + name + `" TO DEFAULT`
	case name != searchPath && (quote == `'` || quote == `"`) && len(value) > 1 && strings.HasSuffix(value, quote):
		value = strings.ReplaceAll(value[1:len(value)-1], quote+quote, quote)
	}
	// A statement that would fail anyway keeps PostgreSQL's syntax error. No fixed setting has a space in its value.
	if known.read == nil && strings.Contains(value, " ") {
		return ""
	}
	if known.read != nil {
		if _, err := known.read(value); err != nil {
			return ""
		}
	}
	return "SET " + m[1] + `"` + name + `" TO '` + strings.ReplaceAll(value, "'", "''") + "'"
}

// quoteName quotes the second submatch, which may be a reserved word or begin with a digit.
func quoteName(m []string) string {
	if name := m[2]; name[0] != '"' {
		return m[1] + `"` + strings.ToLower(name) + `" ` + m[3]
	}
	return m[1] + m[2] + " " + m[3]
}

// respellFetch also replaces a count that does not fit PostgreSQL's 32 bits.
func respellFetch(m []string) string {
	count := m[2]
	if n, err := strconv.ParseInt(count, 10, 64); err == nil && n > math.MaxInt32 {
		count = "ALL"
	}
	return quoteName([]string{"", m[1] + count + " FROM ", m[3], ""})
}
