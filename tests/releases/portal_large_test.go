package releases

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
)

const (
	largeUsers  = 2000
	largeModels = 200
	// checkedModels are the first ones, whose permissions are compared after every step.
	checkedModels = 2
)

func isWorker(name string) bool { return strings.HasPrefix(name, "worker") }

// isChecked reports whether a user's permissions are compared after every step. The workers all
// have the same roles, so the first and the last stand for them.
func isChecked(name string) bool {
	return !isWorker(name) || name == "worker1" || name == fmt.Sprint("worker", largeUsers)
}

// workersFile lists the users worker1 to worker2000.
func workersFile(title string) string {
	var file strings.Builder
	file.WriteString("email,given_name,job_title,groups\n")
	for i := 1; i <= largeUsers; i++ {
		fmt.Fprintf(&file, "worker%d@,Worker,%s,Everyone\n", i, title)
	}
	return file.String()
}

// createLarge adds the workers to the usual company. Their group Everyone is in Modeler, and
// contributes to Model1 to Model200.
func (c *company) createLarge() error {
	if err := c.create(); err != nil {
		return err
	}
	if err := c.setLicenses(2 * largeUsers); err != nil {
		return err
	}
	if err := c.importOverHTTP(c.expand(workersFile("Fitter")), importOptions{}); err != nil {
		return err
	}
	if _, err := c.command("subscription", "include", "modeler", "Everyone"); err != nil {
		return err
	}
	if err := c.refresh(); err != nil {
		return err
	}
	if len(c.workers) != largeUsers {
		return fmt.Errorf("the list of users has %d workers instead of %d", len(c.workers), largeUsers)
	}
	share := c.expand(`{"changes": [{"member": {"group": "<Everyone>"}, "role": "contributor"}]}`)
	for i := 1; i <= largeModels; i++ {
		name := fmt.Sprint("Model", i)
		created, err := c.request(c.adminToken, "POST /portal/v1/subscriptions/<modeler>/workspaces", encode(object{"name": name}))
		if err != nil {
			return err
		}
		c.ids[name] = createdID("model", created)
		if i <= checkedModels {
			c.addResource("model", c.ids[name], name)
		}
		if _, err := c.request(c.adminToken, "POST /portal/v1/workspaces/<"+name+">/access", share); err != nil {
			return err
		}
	}
	return nil
}

// setLicenses sets the number of Modeler's licenses.
func (c *company) setLicenses(n any) error {
	_, err := c.request(operatorKey, "PATCH /portal/v1/operator/subscriptions/<modeler>", encode(object{"licences": n}))
	return err
}

// readers counts the workers who can read a model, including those who are not checked.
func readers(model string) step {
	return query("count readers", model, func(c *company) (any, error) {
		ctx, cancel := c.operatorContext()
		defer cancel()
		stream, err := v1.NewPermissionsServiceClient(c.side.conn).LookupSubjects(ctx, &v1.LookupSubjectsRequest{
			Consistency:       latest(),
			Resource:          objectMessage(engine.Object{Type: "model", ID: c.ids[model]}),
			Permission:        "read",
			SubjectObjectType: "user",
		})
		if err != nil {
			return nil, err
		}
		count := 0
		for {
			response, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return count, nil
			}
			if err != nil {
				return nil, err
			}
			if slices.Contains(c.workers, response.GetSubject().GetSubjectObjectId()) {
				count++
			}
		}
	})
}
