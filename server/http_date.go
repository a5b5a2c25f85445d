package server

import (
	"net/http"
	"sync/atomic"
	"time"
)

// dateCache formats the Date header once a second. net/http would do it for every response.
type dateCache struct{ latest atomic.Pointer[formattedDate] }

type formattedDate struct {
	second int64
	values []string
}

// header returns the values of the header, which must not be changed.
func (c *dateCache) header(now time.Time) []string {
	date := c.latest.Load()
	if date == nil || date.second != now.Unix() {
		date = &formattedDate{second: now.Unix(), values: []string{now.UTC().Format(http.TimeFormat)}}
		c.latest.Store(date)
	}
	return date.values
}
