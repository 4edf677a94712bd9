package session

// The settings that PostgreSQL's clients know, and the values that each accepts.

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// setting declares one setting.
type setting struct {
	// shown is its name, if that has capitals.
	shown string
	// initial is its default, unless derive computes that from the session.
	initial string
	derive  func(*step) string
	// read checks a value and returns it as SHOW displays it. It is nil for a setting that cannot be changed.
	read func(value string) (string, error)
	// ofTransaction: it belongs to the open transaction, which starts with the setting named defaultPrefix + name.
	ofTransaction bool
}

// Names and values that the rules refer to.
const (
	searchPath    = "search_path"
	isolation     = "transaction_isolation"
	readOnly      = "transaction_read_only"
	deferrable    = "transaction_deferrable"
	defaultPrefix = "default_"

	on, off        = "on", "off"
	readCommitted  = "read committed"
	repeatableRead = "repeatable read"
	serializable   = "serializable"
)

var transactionSettings = []string{isolation, readOnly, deferrable}

// settings are the known settings. Clients may also define their own, whose names have a dot.
var settings = map[string]setting{
	// Tools decide by the version which catalog queries they send.
	"server_version":     {initial: "15.0"},
	"server_version_num": {initial: "150000"},

	"backslash_quote":             {initial: "safe_encoding"},
	"bytea_output":                {initial: "hex"},
	"default_table_access_method": {initial: "heap"},
	"escape_string_warning":       {initial: on},
	"in_hot_standby":              {initial: off},
	"integer_datetimes":           {initial: on},
	"intervalstyle":               {initial: "postgres", shown: "IntervalStyle"},
	"jit":                         {initial: off},
	"lc_collate":                  {initial: "C"},
	"lc_ctype":                    {initial: "C.UTF-8"},
	"lc_messages":                 {initial: "C"},
	"lc_monetary":                 {initial: "C"},
	"lc_numeric":                  {initial: "C"},
	"lc_time":                     {initial: "C"},
	"max_identifier_length":       {initial: "63"},
	"max_index_keys":              {initial: "32"},
	"role":                        {initial: "none"},
	"row_security":                {initial: on},
	"server_encoding":             {initial: "UTF8"},
	"standard_conforming_strings": {initial: on},
	"synchronous_commit":          {initial: on},
	"session_authorization":       {derive: func(s *step) string { return s.id.UserID }},
	"is_superuser":                {derive: func(s *step) string { return switchText(s.id.Role.Admin()) }},

	"application_name":                    {read: readAny},
	"client_encoding":                     {read: readEncoding, initial: "UTF8"},
	"client_min_messages":                 {read: readMessageLevel, initial: "notice"},
	"datestyle":                           {read: readDateStyle, initial: "ISO, MDY", shown: "DateStyle"},
	"extra_float_digits":                  {read: readDigits, initial: "1"},
	"idle_in_transaction_session_timeout": {read: readDuration, initial: "0"},
	"idle_session_timeout":                {read: readDuration, initial: "0"},
	"lock_timeout":                        {read: readDuration, initial: "0"},
	"statement_timeout":                   {read: readDuration, initial: "0"},
	"timezone":                            {read: readZone, initial: "UTC", shown: "TimeZone"},
	searchPath:                            {read: readAny, derive: (*step).defaultSearchPath},

	isolation:                  {read: readIsolation, ofTransaction: true},
	readOnly:                   {read: readSwitch, ofTransaction: true},
	deferrable:                 {read: readSwitch, ofTransaction: true},
	defaultPrefix + isolation:  {read: readIsolation, initial: readCommitted},
	defaultPrefix + readOnly:   {read: readSwitch, initial: off},
	defaultPrefix + deferrable: {read: readSwitch, initial: off},
}

func shownName(name string) string { return cmp.Or(settings[name].shown, name) }

func readAny(v string) (string, error) { return v, nil }

func invalid(value, hint string) error {
	return dberr.New(dberr.InvalidArgument, "invalid value: \"%s\"; %s", value, hint)
}

func oneOf(v string, values ...string) (string, error) {
	for _, allowed := range values {
		if strings.EqualFold(v, allowed) {
			return allowed, nil
		}
	}
	return "", invalid(v, "available values: "+strings.Join(values, ", "))
}

func readMessageLevel(v string) (string, error) {
	return oneOf(v, "debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "notice", "warning", "error")
}

func readIsolation(v string) (string, error) {
	return oneOf(strings.Join(strings.Fields(v), " "), serializable, repeatableRead, readCommitted, "read uncommitted")
}

func switchText(isOn bool) string {
	if isOn {
		return on
	}
	return off
}

func readSwitch(v string) (string, error) {
	switch strings.ToLower(v) {
	case on, "t", "true", "y", "yes", "1":
		return on, nil
	case off, "f", "false", "n", "no", "0":
		return off, nil
	}
	return "", invalid(v, "on and off are valid")
}

func readEncoding(v string) (string, error) {
	switch strings.ToLower(strings.Trim(v, `'"`)) { // asyncpg connects with quotes around the name
	case "utf8", "utf-8", "utf_8", "unicode":
		return "UTF8", nil
	}
	return "", dberr.New(dberr.Unsupported, "client_encoding is UTF8 here and cannot be changed to %s", v)
}

// readDateStyle accepts ISO with any order of day and month, because dates are only read as 2001-02-03.
func readDateStyle(v string) (string, error) {
	order := "MDY"
	for part := range strings.SplitSeq(v, ",") {
		switch part = strings.ToUpper(strings.TrimSpace(part)); part {
		case "ISO":
		case "MDY", "DMY", "YMD":
			order = part
		default:
			return "", dberr.New(dberr.Unsupported, "DateStyle is ISO here and cannot be changed to %s", v)
		}
	}
	return "ISO, " + order, nil
}

// readZone accepts the names of UTC, and an offset of zero.
func readZone(v string) (string, error) {
	offset := strings.TrimLeft(v, "+-")
	if _, err := oneOf(v, "utc", "gmt", "etc/utc", "z", "zulu"); err != nil && (!strings.HasPrefix(offset, "0") || strings.Trim(offset, "0:") != "") {
		return "", dberr.New(dberr.Unsupported, "TimeZone is UTC here and cannot be changed to %s: use AT TIME ZONE", v)
	}
	return "UTC", nil
}

// readDigits only checks the range, because numbers are always sent with all their digits.
func readDigits(v string) (string, error) {
	if n, err := strconv.Atoi(v); err != nil || n < -15 || n > 3 {
		return "", invalid(v, "-15 to 3 are valid")
	}
	return v, nil
}

// durationUnits are PostgreSQL's, the longest first.
var durationUnits = []struct {
	name string
	of   time.Duration
}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}}

// durationMax is about 292 years. PostgreSQL's limit is 24 days, but released versions accept more.
const durationMax time.Duration = math.MaxInt64

func parseDuration(v string) (time.Duration, error) {
	trimmed := strings.TrimSpace(v)
	digits := strings.TrimRight(trimmed, "abcdefghijklmnopqrstuvwxyz ")
	n, err := strconv.ParseInt(digits, 10, 32)
	unit := cmp.Or(strings.TrimSpace(trimmed[len(digits):]), "ms")
	for _, u := range durationUnits {
		if err == nil && unit == u.name && n >= 0 && n <= int64(durationMax/u.of) {
			return time.Duration(n) * u.of, nil
		}
	}
	return 0, invalid(v, "500, '2s' and '1min' are valid")
}

func readDuration(v string) (string, error) {
	d, err := parseDuration(v)
	for _, u := range durationUnits {
		if d > 0 && d%u.of == 0 {
			return strconv.FormatInt(int64(d/u.of), 10) + u.name, nil
		}
	}
	return "0", err
}
