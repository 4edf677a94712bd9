package timefn

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
	"github.com/kalamdb/kalamdb-go/internal/timezone"
)

// This file declares AT TIME ZONE, which the parser turns into timezone(zone, timestamp).

func init() {
	for _, zone := range []types.Type{text, interval} {
		declare("timezone", timestamp, toLocalTime, zone, timestamptz)
		declare("timezone", timestamptz, fromLocalTime, zone, timestamp)
	}
}

// posixOffset is a zone such as UTC+2 or -05:30. As in POSIX, a positive offset is west of UTC.
var posixOffset = regexp.MustCompile(`^(?:[A-Za-z]{3,}|<[^<>]+>)?([+-]?)(\d{1,2})(?::?(\d\d))?$`)

// loadedZone is the Call.Cache of a function that takes a zone.
type loadedZone struct {
	name     string
	location *time.Location
}

// zoneOf finds the zone that a name or an interval east of UTC stands for.
func zoneOf(c *builtin.Call, zone datum.Datum) (*time.Location, error) {
	if zone.Kind() == datum.KindInterval {
		months, days, us := parts(zone)
		if months != 0 || days != 0 {
			return nil, dberr.New(dberr.InvalidArgument, "interval time zone \"%s\" must not include months or days", interval.Format(nil, zone))
		}
		return time.FixedZone("", int(us/usPerSecond)), nil
	}
	if cached, ok := c.Cache.(*loadedZone); ok && cached.name == zone.AsText() {
		return cached.location, nil
	}
	name := strings.Clone(zone.AsText())
	location, err := loadZone(name)
	if err == nil {
		c.Cache = &loadedZone{name, location}
	}
	return location, err
}

// zoneNameMax is PostgreSQL's limit on the name of a zone.
const zoneNameMax = 255

func loadZone(name string) (*time.Location, error) {
	if len(name) > zoneNameMax {
		return nil, dberr.New(dberr.InvalidArgument, "time zone %.64q not recognized", name)
	}
	found := posixOffset.FindStringSubmatch(name)
	if found == nil {
		return timezone.Load(name)
	}
	hours, _ := strconv.Atoi(found[2]) // the pattern admits digits only
	minutes, _ := strconv.Atoi("0" + found[3])
	west := (hours*60 + minutes) * 60
	if found[1] == "-" {
		west = -west
	}
	return time.FixedZone(name, -west), nil
}

// toLocalTime returns what the clocks of a zone show at an instant.
func toLocalTime(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	location, err := zoneOf(c, args[0])
	at := args[1]
	if err != nil || datum.Infinity(at) != 0 {
		return at, err
	}
	return exact(at.AsInt()).plus(exact(timezone.Offset(at.AsInt(), location))).timestamp()
}

// fromLocalTime returns the instant at which the clocks of a zone show a time.
func fromLocalTime(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	location, err := zoneOf(c, args[0])
	local := args[1]
	if err != nil || datum.Infinity(local) != 0 {
		return local, err
	}
	offset := local.AsInt() - timezone.Moment(local.AsInt(), location) // right even if Moment wrapped around
	return exact(local.AsInt()).minus(exact(offset)).timestamp()
}
