package authzen

import "github.com/pemba-authz/pemba/internal/request/checkjson"

// decodeEvaluation reads an ordinary evaluation or a batch of them, as unmarshal would. It returns
// nil if it declines the text.
func decodeEvaluation(text []byte) *authZENRequest {
	request := &authZENRequest{}
	if !checkjson.Parse(text, func(r *checkjson.Reader) { requestFields.ReadInto(r, request) }) {
		return nil
	}
	return request
}

var (
	requestFields = checkjson.Object[authZENRequest]{
		checkjson.Named("subject", func(r *checkjson.Reader, m *authZENRequest) { m.Subject = entityFields.Read(r) }),
		checkjson.Named("action", func(r *checkjson.Reader, m *authZENRequest) { m.Action = actionFields.Read(r) }),
		checkjson.Named("resource", func(r *checkjson.Reader, m *authZENRequest) { m.Resource = entityFields.Read(r) }),
		checkjson.Named("context", func(r *checkjson.Reader, m *authZENRequest) { m.Context = r.Properties() }),
		checkjson.Named("options", func(r *checkjson.Reader, m *authZENRequest) { optionFields.ReadInto(r, m) }),
		checkjson.Named("evaluations", func(r *checkjson.Reader, m *authZENRequest) {
			m.Evaluations = checkjson.List(r, (*checkjson.Reader).Raw)
		}),
	}
	optionFields = checkjson.Object[authZENRequest]{
		checkjson.Named("evaluations_semantic", func(r *checkjson.Reader, m *authZENRequest) { m.Options.Semantic = r.Text() }),
	}
	entityFields = checkjson.Object[entity]{
		checkjson.Named("type", func(r *checkjson.Reader, m *entity) { m.Type = r.Text() }),
		checkjson.Named("id", func(r *checkjson.Reader, m *entity) { m.ID = r.Text() }),
		checkjson.Named("properties", func(r *checkjson.Reader, m *entity) { m.Properties = r.Properties() }),
	}
	actionFields = checkjson.Object[action]{
		checkjson.Named("name", func(r *checkjson.Reader, m *action) { m.Name = r.Text() }),
		checkjson.Named("properties", func(r *checkjson.Reader, m *action) { m.Properties = r.Properties() }),
	}
)

// decode reads a request, or one of its evaluations. what names it in errors.
func decode(what string, text []byte) (*authZENRequest, error) {
	if request := decodeEvaluation(text); request != nil {
		return request, nil
	}
	request := &authZENRequest{}
	return request, unmarshal(what, text, request)
}
