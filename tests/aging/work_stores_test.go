package aging

import (
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
)

const storeModel = `model
  schema 1.1
type user
type report
  relations
    define viewer: [user, user with weekday]
condition weekday(day: int) {
  day < 6
}`

func (c *clients) stores() fga.OpenFGAServiceClient { return fga.NewOpenFGAServiceClient(c.conn()) }

func (c *clients) createStore() string {
	created, err := c.stores().CreateStore(c.ctx, &fga.CreateStoreRequest{Name: c.newID()})
	c.check(err)
	model, err := transformer.TransformDSLToProto(storeModel)
	c.check(err)
	_, err = c.stores().WriteAuthorizationModel(c.ctx, &fga.WriteAuthorizationModelRequest{
		StoreId: created.Id, SchemaVersion: model.SchemaVersion, TypeDefinitions: model.TypeDefinitions, Conditions: model.Conditions,
	})
	c.check(err)
	return created.Id
}

// grantInStore writes a new tuple, and checks it on every member.
func (c *clients) grantInStore(id string) *fga.TupleKeyWithoutCondition {
	key := &fga.TupleKey{Object: "report:" + c.newID(), Relation: "viewer", User: "user:" + c.newID()}
	_, err := c.stores().Write(c.ctx, &fga.WriteRequest{StoreId: id, Writes: &fga.WriteRequestWrites{TupleKeys: []*fga.TupleKey{key}}})
	c.check(err)
	for _, m := range c.members {
		answer, err := fga.NewOpenFGAServiceClient(m.pipe.Conn).Check(c.ctx, &fga.CheckRequest{
			StoreId: id, TupleKey: &fga.CheckRequestTupleKey{Object: key.Object, Relation: key.Relation, User: key.User},
		})
		c.check(err)
		if !answer.Allowed {
			c.t.Fatalf("%s denies %v", m.address, key)
		}
	}
	return &fga.TupleKeyWithoutCondition{Object: key.Object, Relation: key.Relation, User: key.User}
}

func (c *clients) useStore(id string) {
	keys := []*fga.TupleKeyWithoutCondition{c.grantInStore(id)}
	_, err := c.stores().Write(c.ctx, &fga.WriteRequest{StoreId: id, Deletes: &fga.WriteRequestDeletes{TupleKeys: keys}})
	c.check(err)
}

// useTemporaryStore does what the integration test of an application would.
func (c *clients) useTemporaryStore() {
	id := c.createStore()
	c.grantInStore(id)
	_, err := c.stores().DeleteStore(c.ctx, &fga.DeleteStoreRequest{StoreId: id})
	c.check(err)
}
