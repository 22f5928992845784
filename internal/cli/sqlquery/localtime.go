package sqlquery

import (
	"fmt"
	"math"
	"time"
	_ "time/tzdata" // the container image has no time zone rules

	"github.com/ncruces/go-sqlite3"
)

// zonesMax bounds the zones that a database keeps. IANA has about 600, but a name has several spellings as a path.
const zonesMax = 1024

// zoneCache has the zones that local_time has loaded, by name.
type zoneCache map[string]*time.Location

// registerLocalTime adds local_time(seconds, zone), whose text SQLite's functions of time read.
func registerLocalTime(conn *sqlite3.Conn) error {
	zones := zoneCache{}
	return registerScalar(conn, "local_time", 2, func(ctx sqlite3.Context, arguments ...sqlite3.Value) {
		if isNoTime(arguments[0]) || arguments[1].Text() == "" {
			return
		}
		text, err := zones.localTime(arguments[0], arguments[1].Text())
		if err != nil {
			ctx.ResultError(err)
			return
		}
		ctx.ResultText(text)
	})
}

func (zones zoneCache) localTime(seconds sqlite3.Value, name string) (string, error) {
	if !isFinite(seconds) {
		return "", fmt.Errorf("local_time takes a Unix time, not %.40q; for a date in UTC, write local_time(unixepoch(TIME), ZONE)", seconds.Text())
	}
	zone, err := zones.load(name)
	if err != nil {
		return "", err
	}
	if math.Abs(seconds.Float()) < unixTimeEnd {
		local := time.Unix(int64(math.Floor(seconds.Float())), 0).In(zone)
		if 0 <= local.Year() && local.Year() <= 9999 {
			return local.Format(time.DateTime), nil
		}
	}
	return "", fmt.Errorf("local_time has no result for the number %s; for milliseconds, write local_time(TIME / 1000, ZONE), and remove a placeholder with nullif", seconds.Text())
}

func (zones zoneCache) load(name string) (*time.Location, error) {
	if zone := zones[name]; zone != nil {
		return zone, nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || zone == time.Local {
		return nil, fmt.Errorf("local_time: unknown time zone %.64q; expected a name such as 'Europe/Berlin'", name)
	}
	if len(zones) == zonesMax {
		clear(zones)
	}
	zones[name] = zone
	return zone, nil
}
