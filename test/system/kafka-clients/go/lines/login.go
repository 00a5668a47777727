package lines

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
)

// Login holds the credentials for a secured broker; see ../../login.ts.
type Login struct {
	Mechanism, Username, Password, Token, CaFile, CertFile, KeyFile string
}

// ReadLogin returns the login in the variable CLIENT_LOGIN and its TLS settings, or nil twice if there is none.
func ReadLogin() (*Login, *tls.Config) {
	text, isSet := os.LookupEnv("CLIENT_LOGIN")
	if !isSet {
		return nil, nil
	}
	login := &Login{}
	must(json.Unmarshal([]byte(text), login))
	ca, err := os.ReadFile(login.CaFile)
	must(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	if login.Mechanism == "certificate" {
		identity, err := tls.LoadX509KeyPair(login.CertFile, login.KeyFile)
		must(err)
		config.Certificates = []tls.Certificate{identity}
	}
	return login, config
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
