package s3

import (
	"cmp"
	"crypto/sha1"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// ssoResponseBytesMax bounds the response of the SSO portal.
const ssoResponseBytesMax = 1 << 20

// fromSSO exchanges the token that `aws sso login` has cached for a role's credentials.
func (r resolver) fromSSO(p profile) (v credentials.Value, err error) {
	s := p.settings
	login := cmp.Or(s["sso_session"], s["sso_start_url"])
	if login == "" || s["sso_account_id"] == "" || s["sso_role_name"] == "" {
		return v, errors.New("SSO requires sso_account_id, sso_role_name, and sso_session or sso_start_url")
	}
	token, err := readSSOToken(login)
	if err != nil {
		return v, fmt.Errorf("%w; run 'aws sso login'", err)
	}
	region := cmp.Or(r.shared.config["sso-session "+s["sso_session"]]["sso_region"], s["sso_region"], token.Region)
	if region == "" {
		return v, errors.New("SSO requires sso_region")
	}
	query := url.Values{"account_id": {s["sso_account_id"]}, "role_name": {s["sso_role_name"]}}
	request, err := http.NewRequestWithContext(r.cc.Context, http.MethodGet, serviceURL("portal.sso", region)+"/federation/credentials?"+query.Encode(), nil)
	if err != nil {
		return v, err
	}
	request.Header.Set("X-Amz-Sso_bearer_token", token.AccessToken)
	response, err := cmp.Or(r.cc.Client, http.DefaultClient).Do(request)
	if err != nil {
		return v, err
	}
	defer response.Body.Close()
	var body struct {
		RoleCredentials struct {
			AccessKeyID, SecretAccessKey, SessionToken string
			Expiration                                 int64 // Unix milliseconds
		}
	}
	err = json.NewDecoder(io.LimitReader(response.Body, ssoResponseBytesMax)).Decode(&body)
	role := body.RoleCredentials
	if response.StatusCode != http.StatusOK || err != nil || role.AccessKeyID == "" || role.SecretAccessKey == "" {
		return v, fmt.Errorf("the SSO portal returned no credentials (%s); if the session has expired, run 'aws sso login'", response.Status)
	}
	return credentials.Value{
		AccessKeyID: role.AccessKeyID, SecretAccessKey: role.SecretAccessKey, SessionToken: role.SessionToken, Expiration: time.UnixMilli(role.Expiration),
	}, nil
}

type ssoToken struct{ AccessToken, Region string }

// readSSOToken reads the cached token for a session name or start URL.
func readSSOToken(login string) (token ssoToken, err error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return token, err
	}
	path := filepath.Join(home, ".aws", "sso", "cache", fmt.Sprintf("%x.json", sha1.Sum([]byte(login))))
	text, err := os.ReadFile(path)
	if err == nil && (json.Unmarshal(text, &token) != nil || token.AccessToken == "") {
		err = fmt.Errorf("%s has no SSO token", path)
	}
	return token, err
}
