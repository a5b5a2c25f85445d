package searchsync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"
)

// layout is what is known of the indexes behind a collection's name.
type layout struct {
	indexes  []string        // concrete, sorted; none if the name does not exist
	mapped   map[string]bool // those in which the fields are mapped; nil if mappings were not read
	denied   bool            // the last attempt to read the mappings was refused
	opaque   bool            // the role cannot tell whether the name is an alias, which may hide documents
	routed   bool            // an ID does not determine its shard
	segments bool            // replicas lag behind a refresh

	checkpoints map[shard]int64 // the sequence number up to which each shard has been compared
	compared    time.Time       // last complete comparison; zero if one is needed
}

// direct reports whether documents can be addressed by ID, rather than searched for.
func (l *layout) direct() bool { return len(l.indexes) == 1 && !l.routed }

// creates reports whether missing documents of a collection may be created.
func (x *Indexes) creates(c *collection) bool { return c.direct() && (c.own || !x.NoCreate) }

type mapping struct {
	Routing    struct{ Required bool } `json:"_routing"`
	Source     sourceFilter            `json:"_source"`
	Dynamic    any
	DataStream *struct{} `json:"_data_stream_timestamp"`
	Properties map[string]object
}

// check refuses an index in which a field could not be read back or updated.
func (m *mapping) check(index, field string) error {
	switch {
	case m.DataStream != nil:
		return fmt.Errorf("%s belongs to a data stream, which is append-only; use an index or an alias", index)
	case !m.Source.keeps(field):
		return fmt.Errorf("the index %s does not keep %s in _source, so revocations could not be applied; reindex with a mapping that does", index, field)
	}
	return nil
}

func (c *collection) properties() map[string]object {
	properties := map[string]object{}
	for _, f := range c.fields {
		properties[f] = object{"type": "keyword"}
		properties[notField(f)] = object{"type": "keyword"}
	}
	if c.own {
		properties["kept"] = object{"type": "object", "enabled": false}
		properties["heartbeat"] = object{"type": "date"}
		properties["loading"] = object{"type": "date"}
		properties["limit"] = object{"type": "keyword"}
		properties["indexes"] = object{"type": "keyword"}
	}
	return properties
}

// readMappings returns the mapping of each index behind a collection's name, or none if the
// role may not read them.
func (x *Indexes) readMappings(ctx context.Context, c *collection) (found map[string]struct{ Mappings mapping }, err error) {
	err = x.call(ctx, http.MethodGet, pathOf(c.name, "_mapping"), nil, &found)
	if statusOf(err) == http.StatusForbidden {
		return nil, nil
	}
	return found, err
}

// resolve finds the indexes behind a collection's name without writing. It returns their
// mappings if it may read them.
func (x *Indexes) resolve(ctx context.Context, c *collection) (map[string]struct{ Mappings mapping }, error) {
	found, err := x.readMappings(ctx, c)
	if err != nil {
		return nil, err
	}
	indexes := slices.Sorted(maps.Keys(found))
	if len(found) == 0 {
		var settings map[string]struct{}
		err = x.call(ctx, http.MethodGet, pathOf(c.name, "_settings", "index.uuid"), nil, &settings)
		if err != nil && statusOf(err) != http.StatusForbidden {
			return nil, err
		}
		indexes = slices.Sorted(maps.Keys(settings))
	}
	c.opaque = len(indexes) == 0
	if c.opaque { // assume one index; _mget fails if there are more
		indexes = []string{c.name}
		if !c.own {
			x.warnOnce("cannot tell whether %s is an alias, whose filter would hide documents from revocations; add indices:monitor/settings/get to the role", c.name)
		}
	}
	if !slices.Equal(indexes, c.indexes) {
		c.indexes = indexes
		c.compared = time.Time{}
	}
	return found, nil
}

// prepare resolves a collection's name and maps its fields. It creates a missing index if
// create is set, and the index of subjects always.
func (x *Indexes) prepare(ctx context.Context, c *collection, create bool) error {
	found, err := x.resolve(ctx, c)
	c.denied = err == nil && len(found) == 0
	if c.denied {
		c.mapped = nil
		for _, index := range c.indexes {
			x.protect(c, index, unreadableMapping(c.name))
		}
		err = x.putMapping(ctx, c.name, c.properties())
	}
	if isMissingIndex(err) {
		c.layout = layout{}
		if !create && !c.own {
			return nil
		}
		c.indexes = []string{c.name}
		return x.call(ctx, http.MethodPut, pathOf(c.name), object{"mappings": object{"properties": c.properties()}}, nil)
	}
	if err != nil || len(found) == 0 {
		return err
	}
	c.mapped = map[string]bool{}
	for _, index := range c.indexes {
		m := found[index].Mappings
		c.routed = c.routed || m.Routing.Required
		x.protect(c, index, m.fieldLoss(index))
		failed := x.mapFields(ctx, c, index, &m)
		c.mapped[index] = failed == nil
		err = cmp.Or(err, failed)
	}
	if c.own && !c.direct() {
		return fmt.Errorf("%s must be a single index without custom routing; choose another --prefix", c.name)
	}
	return cmp.Or(err, x.readReplication(ctx, c))
}

func (x *Indexes) mapFields(ctx context.Context, c *collection, index string, m *mapping) error {
	missing := c.properties()
	for _, field := range slices.Sorted(maps.Keys(missing)) {
		if err := m.check(index, field); err != nil {
			return err
		}
		// Terms lookups read the index of subjects from _source, so its types do not matter.
		if is := m.Properties[field]; (c.own && is != nil) || (len(is) == 1 && is["type"] == "keyword") {
			delete(missing, field)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return x.putMapping(ctx, index, missing)
}

func (x *Indexes) putMapping(ctx context.Context, index string, properties map[string]object) error {
	if err := x.call(ctx, http.MethodPut, pathOf(index, "_mapping"), object{"properties": properties}, nil); err != nil {
		return fmt.Errorf("cannot map the permission fields of %s as plain keywords: %w", index, err)
	}
	return nil
}

func (x *Indexes) readReplication(ctx context.Context, c *collection) error {
	const setting = "index.replication.type"
	var found map[string]struct{ Settings object }
	err := x.call(ctx, http.MethodGet, pathOf(c.name, "_settings", setting)+"?flat_settings=true", nil, &found)
	if statusOf(err) == http.StatusForbidden {
		return nil
	}
	for index, s := range found {
		if s.Settings[setting] == "SEGMENT" && !c.segments {
			c.segments = true
			x.log("%s uses segment replication, so its replicas see revocations late: search it with preference=_primary", index)
		}
	}
	return err
}
