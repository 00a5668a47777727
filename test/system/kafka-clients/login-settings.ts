/** The settings for a login, in each of the forms that several clients share. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Login } from './login.ts'

type Settings = Record<string, string>

const loginModules = {
  'SCRAM-SHA-256': 'scram.ScramLoginModule',
  'SCRAM-SHA-512': 'scram.ScramLoginModule',
  PLAIN: 'plain.PlainLoginModule',
  OAUTHBEARER: 'oauthbearer.OAuthBearerLoginModule'
}
const javaSecurity = 'org.apache.kafka.common.security'

/** Returns the properties of Kafka's Java client. */
export function javaSettings (login: Login): Settings {
  const trust = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': login.caFile }
  if (login.mechanism === 'certificate') {
    // The client takes the key and the certificate from one file.
    const keystore = join(login.folder, 'keystore.pem')
    writeFileSync(keystore, [login.keyFile, login.certFile].map(file => readFileSync(file, 'utf8')).join('\n'))
    return { 'security.protocol': 'SSL', ...trust, 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': keystore }
  }
  const sasl = (options: Settings): Settings => {
    const words = Object.entries(options).map(([name, value]) => `${name}="${value}"`).join(' ')
    return {
      'security.protocol': 'SASL_SSL',
      ...trust,
      'sasl.mechanism': login.mechanism,
      'sasl.jaas.config': `${javaSecurity}.${loginModules[login.mechanism]} required ${words};`
    }
  }
  if (login.mechanism !== 'OAUTHBEARER') return sasl({ username: login.username, password: login.password })
  return {
    // The connection to the token endpoint takes its CA from the login module's options.
    ...sasl(trust),
    'sasl.login.callback.handler.class': `${javaSecurity}.oauthbearer.OAuthBearerLoginCallbackHandler`,
    'sasl.oauthbearer.token.endpoint.url': login.tokenUrl,
    'sasl.oauthbearer.client.credentials.client.id': login.clientId,
    'sasl.oauthbearer.client.credentials.client.secret': login.clientSecret
  }
}

/** Returns the properties of librdkafka. */
export function librdkafkaSettings (login: Login): Settings {
  const trust = { 'ssl.ca.location': login.caFile }
  if (login.mechanism === 'certificate') {
    return {
      'security.protocol': 'SSL',
      ...trust,
      'ssl.certificate.location': login.certFile,
      'ssl.key.location': login.keyFile
    }
  }
  const sasl = { 'security.protocol': 'SASL_SSL', ...trust, 'sasl.mechanism': login.mechanism }
  if (login.mechanism !== 'OAUTHBEARER') {
    return { ...sasl, 'sasl.username': login.username, 'sasl.password': login.password }
  }
  return {
    ...sasl,
    'sasl.oauthbearer.method': 'oidc',
    'sasl.oauthbearer.token.endpoint.url': login.tokenUrl,
    'sasl.oauthbearer.client.id': login.clientId,
    'sasl.oauthbearer.client.secret': login.clientSecret,
    'https.ca.location': login.caFile
  }
}

/** Returns the options of Node's `tls.connect`. */
export function nodeTlsOptions (login: Login): { ca: string, cert?: string, key?: string } {
  const read = (file: string): string => readFileSync(file, 'utf8')
  const identity = login.mechanism === 'certificate' ? { cert: read(login.certFile), key: read(login.keyFile) } : {}
  return { ca: read(login.caFile), ...identity }
}
