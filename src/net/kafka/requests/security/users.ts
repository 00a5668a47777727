/** The APIs for users and their SCRAM credentials (KIP-554). */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { alterUserScramCredentials } from '../../../../protocol/apis/alter-user-scram-credentials.ts'
import type { describeUserScramCredentials } from '../../../../protocol/apis/describe-user-scram-credentials.ts'
import { scramMechanisms } from '../../../../security/sasl/mechanisms.ts'
import { iterationsMax, iterationsMin, keyBytes, verifierOf } from '../../../../security/sasl/scram-keys.ts'
import { userNameProblem } from '../../../../security/caller.ts'
import type { SecurityEdit } from '../../../../security/edit.ts'
import { securityLimits, type User } from '../../../../security/tables.ts'
import type { Handler } from '../../request-context.ts'
import { alterSecurity, rejected, type Rejected, respondWhenCurrent, tooLarge } from './ask-security.ts'
import { repeated } from '../distinct.ts'

type Alter = RequestOf<typeof alterUserScramCredentials>
type Described = ResponseOf<typeof describeUserScramCredentials>

const saltBytesMax = 256
const namedTwice = rejected(ErrorCode.DUPLICATE_RESOURCE, 'a request can name a user only once')
const unacceptable = (message: string): Rejected => rejected(ErrorCode.UNACCEPTABLE_CREDENTIAL, message)

/** Lists users and their SCRAM mechanisms. With security off the list is empty, like in Kafka without SCRAM. */
export const handleDescribeUserScramCredentials: Handler<'describeUserScramCredentials'> = (
  exchange,
  request,
  context
) => {
  const names = (request.users ?? []).map(({ name }) => name)
  if (names.length > securityLimits.requestEntries) {
    exchange.respond(tooLarge)
    return true
  }
  respondWhenCurrent(exchange, context, (): Described => {
    const users = context.gateway.security?.tables.users
    const twice = repeated(names)
    const results = Array.from(new Set(names.length > 0 ? names : users?.keys()), name => ({
      user: name,
      ...twice.has(name) ? namedTwice : describe(users?.get(name))
    }))
    return { errorCode: ErrorCode.NONE, results }
  })
  return true
}

function describe (user: User | undefined): Omit<NonNullable<Described['results']>[number], 'user'> {
  if (user === undefined) return rejected(ErrorCode.RESOURCE_NOT_FOUND, 'there is no such user')
  const credentialInfos = scramMechanisms.flatMap((mechanism, index) => {
    const verifier = user.credentials[mechanism]
    return verifier === undefined ? [] : [{ mechanism: index + 1, iterations: verifier.iterations }]
  })
  return { errorCode: ErrorCode.NONE, credentialInfos }
}

export const handleAlterUserScramCredentials: Handler<'alterUserScramCredentials'> = (
  exchange,
  { deletions, upsertions, disconnect },
  context
) => {
  const byUser = [...Map.groupBy([...deletions, ...upsertions], ({ name }) => name)]
  const names = byUser.map(([name]) => name)
  alterSecurity(exchange, context, {
    items: byUser,
    editOf: ([, changes]) => changes.length > 1 ? namedTwice : editOf(changes[0]!, disconnect),
    response: (results): ResponseOf<typeof alterUserScramCredentials> => ({
      results: results.map((result, index) => ({ user: names[index]!, ...result }))
    })
  })
  return true
}

/** Validates a credential change. The salted password is enough to log in, so only a derived verifier is stored. */
function editOf (change: Alter['deletions' | 'upsertions'][number], disconnect: boolean): SecurityEdit | Rejected {
  const user = change.name
  const problem = userNameProblem(user)
  if (problem !== undefined) return unacceptable(problem)
  const mechanism = scramMechanisms[change.mechanism - 1]
  if (mechanism === undefined) return rejected(ErrorCode.UNSUPPORTED_SASL_MECHANISM, 'the SCRAM mechanism is unknown')
  if (!('salt' in change)) return { kind: 'remove-credential', user, mechanism }
  const { iterations, salt, saltedPassword } = change
  if (iterations < iterationsMin || iterations > iterationsMax) {
    return unacceptable(`a credential has ${iterationsMin} to ${iterationsMax} iterations`)
  }
  if (salt.length === 0 || salt.length > saltBytesMax) return unacceptable(`a salt has 1 to ${saltBytesMax} bytes`)
  if (saltedPassword.length !== keyBytes[mechanism]) {
    return unacceptable(`a salted password of ${mechanism} has ${keyBytes[mechanism]} bytes`)
  }
  const verifier = verifierOf(mechanism, saltedPassword, { salt, iterations })
  return { kind: 'set-credential', user, mechanism, verifier, disconnect }
}
