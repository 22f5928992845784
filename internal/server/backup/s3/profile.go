package s3

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// sharedConfig is the content of ~/.aws/config and ~/.aws/credentials.
type sharedConfig struct {
	config      map[string]settings // by "profile NAME", "services NAME" or "sso-session NAME"
	credentials map[string]settings // by profile name
}

// loadSharedConfig reads both files. It returns an error if either is malformed.
func loadSharedConfig() (sharedConfig, error) {
	config, configErr := loadSections("AWS_CONFIG_FILE", "config", configSection)
	credentials, credentialsErr := loadSections("AWS_SHARED_CREDENTIALS_FILE", "credentials", strings.TrimSpace)
	return sharedConfig{config, credentials}, cmp.Or(configErr, credentialsErr)
}

// loadSections parses the file that a variable names, or else the named file in ~/.aws.
func loadSections(variable, name string, sectionName func(header string) string) (map[string]settings, error) {
	path := expandHome(cmp.Or(os.Getenv(variable), "~/.aws/"+name))
	text, err := os.ReadFile(path)
	if err != nil { // ignored, as in the AWS CLI: a service may have no access to its home directory
		return nil, nil
	}
	sections, err := parseSections(string(text), sectionName)
	if err != nil {
		return nil, fmt.Errorf("%s is not a valid AWS configuration file: %w", path, err)
	}
	return sections, nil
}

func expandHome(path string) string {
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(path, "~/") {
		return filepath.Join(home, path[len("~/"):])
	}
	return path
}

// configSection normalizes a header of the config file, in which a name may be quoted and
// "default" is short for "profile default".
func configSection(header string) string {
	words, err := splitWords(header, true)
	if err != nil {
		return header
	}
	if name := strings.Join(words, " "); name != "default" {
		return name
	}
	return "profile default"
}

// A profile holds the settings of a profile in both files, and those of its services section.
type profile struct {
	name string
	settings
	// Keys are never combined from both files, so each file's settings are also kept apart.
	inConfig, inCredentials settings
}

// profile returns the named profile. It is an error if neither file defines it.
func (c sharedConfig) profile(name string) (profile, error) {
	p := profile{name: name, settings: settings{}, inConfig: c.config["profile "+name], inCredentials: c.credentials[name]}
	if p.inConfig == nil && p.inCredentials == nil {
		return p, fmt.Errorf("the AWS profile %q does not exist; it needs a section [profile %[1]s] in the config file, or [%[1]s] in the credentials file", name)
	}
	maps.Copy(p.settings, p.inConfig)
	maps.Copy(p.settings, p.inCredentials)
	if section := p.settings["services"]; section != "" {
		services := c.config["services "+section]
		if services == nil {
			return p, fmt.Errorf("AWS profile %q: the config file has no section [services %s]", name, section)
		}
		maps.Copy(p.settings, services)
	}
	return p, nil
}

func profileFromEnv() string {
	return cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"))
}

// selectProfile loads the files and returns the profile that the environment selects. After
// an error, no request may be sent: the profile might have named an endpoint, and the
// backups would go to Amazon instead.
func selectProfile() (sharedConfig, profile, error) {
	c, err := loadSharedConfig()
	name := cmp.Or(profileFromEnv(), "default")
	p, profileErr := c.profile(name)
	if name != "default" || len(p.settings) > 0 { // the default profile is optional
		err = cmp.Or(err, profileErr)
	}
	if os.Getenv("AWS_ACCESS_KEY_ID") != "" && endpointFromEnv("s3") != "" { // the files aren't needed
		err = nil
	}
	return c, p, err
}

// endpoint returns the configured URL of a service, or "" for AWS.
func (s settings) endpoint(service string) string {
	return cmp.Or(endpointFromEnv(service), s[service+".endpoint_url"], s["endpoint_url"])
}

func endpointFromEnv(service string) string {
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_"+strings.ToUpper(service)), os.Getenv("AWS_ENDPOINT_URL"))
}

func regionFromEnv() string { return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")) }

// bucketRegion returns the configured region, or "" to make minio-go look it up. A lookup
// is preferred to the profile's region wherever the global endpoint supports one. The
// profile's region may be wrong for the bucket, and unlike the AWS CLI, minio-go does not
// follow the resulting redirect.
func (s settings) bucketRegion() string {
	if r := s["region"]; s.endpoint("s3") != "" || strings.HasPrefix(r, "cn-") || strings.Count(r, "-") > 2 { // as in us-gov-west-1
		return cmp.Or(regionFromEnv(), r)
	}
	return regionFromEnv()
}
