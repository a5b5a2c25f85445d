package server

import (
	"net/http"
	"testing"
	"time"
)

func TestDateFollowsTheClock(t *testing.T) {
	var cache dateCache
	for _, second := range []int64{10, 10, 11, 5} {
		got, err := http.ParseTime(cache.header(time.Unix(second, 1))[0])
		if err != nil || got.Unix() != second {
			t.Errorf("at second %d: %v, %v", second, got, err)
		}
	}
}
