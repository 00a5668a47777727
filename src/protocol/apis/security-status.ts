/**
 * Describes the security of the broker that is asked, over all its threads. It needs Describe on the cluster. Times are
 * milliseconds since 1970.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int16, int32, int64, string } from '../schema.ts'

export const securityStatus = defineApi({
  key: 10062,
  name: 'securityStatus',
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    ...responseHead,
    nodeId: int32().or(-1),
    /** The broker's `security.mode`: `off`, `migrate` or `on`. */
    mode: string().or(''),
    featureLevel: int16().or(0),
    /** How far all threads have applied changes to users and ACLs: an offset in the metadata log, or -1 if unknown. */
    appliedOffset: int64().or(-1),
    /** The certificates and revocation lists in use, the broker's own first. Revocation lists have no `serial`. */
    certificates: array({ file: string(), subject: string(), serial: string(), expiresMs: int64() }).or([]),
    /** The cause and the remedy for each changed file that is invalid, and therefore not in use. */
    problems: array(string()).or([]),
    /** The fingerprints of the cluster secrets that the broker accepts. It uses the first. */
    secrets: array(string()).or([]),
    /** Insecure accesses that `migrate` mode has allowed since startup: open connections first, then the newest. */
    findings: array({
      /** `plaintext-link`, `plaintext-client`, `anonymous-client` or `would-deny`. */
      kind: string(),
      host: string(),
      /** The listener that the client connected to. It is empty for a link between brokers. */
      listener: string(),
      /** `principal`, `operation` and `resource` (such as `Topic:orders`) are set only for `would-deny`. */
      principal: string(),
      operation: string(),
      resource: string(),
      /** The number of connections that are open now. */
      open: int32(),
      /** The number of connections or denials in total. */
      count: int64(),
      lastMs: int64()
    }).or([]),
    /** The number of findings that did not fit into the list. */
    omitted: int64().or(0),
    /** The number of events that are missing from the audit log. */
    auditLost: int64().or(0),
    /** Security problems, other than invalid files, that an operator must repair. */
    faults: array(string()).or([]).tagged(0),
    /** Conditions that an operator should look at, but that lock no client out. */
    warnings: array(string()).or([]).tagged(1),
    /** Each way to log in that a listener offers. */
    logins: array({
      listener: string(),
      /** `password`, `token`, `certificate` or `sign-in`. */
      kind: string(),
      /** Why nobody can log in this way; empty if its preconditions hold. */
      fault: string()
    }).or([]).tagged(2),
    /** The newest revocation lists of each CA. A client compares them across brokers to find an outdated broker. */
    revocations: array({
      issuer: string(),
      /** The CA's key identifier in hexadecimal, or empty if it has none. */
      keyId: string(),
      issuedMs: int64(),
      /** The size of the list of revoked certificates. Breaks the tie between two lists issued in the same second. */
      entryBytes: int64(),
      /** For each revocation list that is not empty, a hash of its entries. */
      digests: array(string())
    }).or([]).tagged(3)
  }
})
