# Writes the files that the reader of docs/security/certificates.md gets from a company's CA.
set -eu

cat > openssl.cnf <<END
[req]
distinguished_name = name
[name]
[clients]
database = revoked.txt
default_md = sha256
END

# issue NAME FLAGS…
issue () {
  openssl req -config openssl.cnf -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 365 \
    -subj "/CN=$1" -keyout "$1.key" -out "$1.pem" "${@:2}"
}

authority=(-addext basicConstraints=critical,CA:true -addext keyUsage=keyCertSign,cRLSign)
issue root "${authority[@]}"
issue server-ca -CA root.pem -CAkey root.key "${authority[@]}"
issue client-ca -CA root.pem -CAkey root.key "${authority[@]}"
issue mq -CA server-ca.pem -CAkey server-ca.key -addext subjectAltName=DNS:localhost,IP:127.0.0.1
issue billing -CA client-ca.pem -CAkey client-ca.key -addext extendedKeyUsage=clientAuth

touch revoked.txt
openssl ca -config openssl.cnf -name clients -gencrl -crldays 7 \
  -cert client-ca.pem -keyfile client-ca.key -out client-ca.crl
openssl rand -hex 20 > key.password
openssl pkcs12 -export -in billing.pem -inkey billing.key -passout file:key.password -out billing.p12
