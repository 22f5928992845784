package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/catalog"
	"github.com/syncsh/syncsh/internal/command"
)

// getUsers handles GET /v1/users. The response matches `syncsh user list --json`.
func (s *Server) getUsers(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	ctx, cancel := o.within(r.Context())
	defer cancel()
	users, err := a.client.Users(ctx)
	if err != nil {
		return err
	}
	return s.writeJSON(w, http.StatusOK, append([]client.UserInfo{}, users...))
}

// putUser handles PUT /v1/users/NAME with a body such as {"rights":["call:counter"]}. Each
// request issues a new secret, so it takes no idempotency key: a client that loses the
// response simply retries.
func (s *Server) putUser(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	name := r.PathValue("name")
	rights, err := s.readRights(w, r)
	if err != nil {
		return err
	}
	ctx, cancel := o.within(r.Context())
	defer cancel()
	before, _ := a.client.Users(ctx) // only for a warning
	secret, err := a.client.AddUser(ctx, name, rights...)
	if err != nil {
		return err
	}
	warnings := slices.Concat(o.warnings, a.permissionWarnings(ctx, name, rights))
	if slices.ContainsFunc(before, func(u client.UserInfo) bool { return u.Name == name }) {
		warnings = append(warnings, name+" already existed, so its old secret no longer works; PUT /v1/users/"+name+"/rights changes only the permissions")
	}
	if o.key != nil {
		warnings = append(warnings, "Idempotency-Key has no effect here: each request issues a new secret, and revokes the previous one")
	}
	response := map[string]any{"name": name, "rights": rights, "secret": secret}
	if len(warnings) > 0 {
		response["warnings"] = warnings
	}
	return s.writeJSON(w, http.StatusOK, response)
}

// putRights handles PUT /v1/users/NAME/rights, with a body as for putUser. It keeps the
// user's secret.
func (s *Server) putRights(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	rights, err := s.readRights(w, r)
	if err != nil {
		return err
	}
	name := r.PathValue("name")
	return a.manage(w, r, o, command.AppendSetUser(nil, 0, 0, name, nil, nil, rights), func() []string {
		ctx, cancel := o.within(r.Context())
		defer cancel()
		return a.permissionWarnings(ctx, name, rights)
	})
}

// permissionWarnings checks the permissions that a user has been given. The change has
// happened, so a failed check is no error.
func (a *account) permissionWarnings(ctx context.Context, name string, rights []string) []string {
	parsed, _ := access.ParseRights(rights) // readRights has parsed them
	query := func(q []byte) (client.Result, error) {
		return a.client.Exec(ctx, client.OpQuery, client.Linearizable, q)
	}
	warnings, _ := catalog.PermissionWarnings(query, name, parsed)
	return append(warnings, a.keyWarnings(ctx, name)...)
}

// keyWarnings reports a node on which users make no difference.
func (a *account) keyWarnings(ctx context.Context, name string) []string {
	status, err := a.client.NodeStatus(ctx)
	if err != nil {
		return nil
	}
	return catalog.KeyWarnings(status, name)
}

// readRights returns the permissions in a request's body. There is at least one.
func (s *Server) readRights(w http.ResponseWriter, r *http.Request) ([]string, error) {
	body, release, err := s.bodies.read(w, r)
	defer release()
	if err != nil {
		return nil, err
	}
	v, release, err := s.bodies.parse(body)
	defer release()
	fields, _ := v.(map[string]any)
	list, _ := fields["rights"].([]any)
	if err != nil || len(list) == 0 || len(fields) != 1 {
		return nil, cmp.Or[error](err, badArgument(`expected the user's permissions, such as {"rights":["call:counter"]}`))
	}
	rights := make([]string, len(list))
	for i := range list {
		rights[i], _ = list[i].(string)
	}
	_, err = access.ParseRights(rights)
	return rights, err
}

func (s *Server) deleteUser(w http.ResponseWriter, r *http.Request, a *account, o *options) error {
	return a.manage(w, r, o, command.AppendSetUser(nil, 0, 0, r.PathValue("name"), nil, nil, nil), nil)
}
