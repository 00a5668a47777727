/** The login form. The broker answers it with a cookie, so the page never keeps a password or a token. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Segments } from '../components/basics.tsx'
import { Brand } from '../components/brand.tsx'
import { Input, valuesOf } from '../components/fields.tsx'
import { Failure } from '../components/page.tsx'
import { loginsOffered, Problem, send, signInUrl } from '../state/request.ts'
import { useStore } from '../state/store.ts'
import { queryString } from '../text/command.ts'
import { root } from '../text/root.ts'

/** The message for each URL fragment with which the broker redirects back here after a failed single sign-on. */
const signInFailures = new Map([
  ['#sign-in-expired', 'The sign-in took too long, or did not begin in this browser. Try again.'],
  ['#sign-in-denied', 'You cancelled the sign-in, or the identity provider does not let you use RingMQ.'],
  ['#sign-in-rejected', "The identity provider's response was not accepted. The broker's audit log has the reason."],
  [
    '#sign-in-unavailable',
    'The identity provider is down or not set up correctly. Try again later, or log in another way. ' +
    'An administrator finds the reason with "ringmq security status".'
  ]
])

function takeSignInFailure (): Problem | undefined {
  const text = signInFailures.get(location.hash)
  if (text === undefined) return undefined
  history.replaceState(null, '', location.pathname + location.search)
  return new Problem(401, text)
}

export function Login ({ offered }: { offered: readonly string[] }): VNode {
  const [kind, setKind] = useState(offered.includes('password') ? 'password' : 'token')
  const [problem, setProblem] = useState(takeSignInFailure)
  const signIn = useStore(signInUrl)
  const next = location.pathname.slice(root.length) + location.search
  const [isSending, setSending] = useState(false)
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    setSending(true)
    try {
      await send({ method: 'POST', path: 'login', body: valuesOf(event.target as HTMLFormElement) })
      loginsOffered.set(undefined)
    } catch (error) {
      setProblem(Problem.from(error))
    }
    setSending(false)
  }
  return <main class='login'>
    <Brand />
    <form class='card' onSubmit={submit}>
      <h1>Log in</h1>
      {problem && <Failure problem={problem} />}
      {signIn &&
        <>
          <a class='button primary' href={signIn + queryString({ next })}>Use single sign-on</a>
          <p class='muted or'>or</p>
        </>}
      {offered.length === 0
        ? <p>This listener accepts only client certificates. Install yours in the browser, and reload.</p>
        : <>
          {offered.length > 1 &&
            <Segments
              label='Log in with'
              options={{ password: 'Password', token: 'Token' }}
              value={kind}
              onChange={setKind} />}
          {kind === 'password' && <Input name='user' label='User' autocomplete='username' autofocus required />}
          <Input
            key={kind}
            name={kind}
            label={kind === 'password' ? 'Password' : 'Token'}
            type='password'
            autocomplete={kind === 'password' ? 'current-password' : 'off'}
            required />
          <button type='submit' class={signIn ? 'button' : 'button primary'} disabled={isSending}>Log in</button>
          <p class='muted'>
            The first user is <code>admin</code>. Its password is in the folder that <code>ringmq security init</code>
            {' '}
            wrote.
          </p>
        </>}
    </form>
  </main>
}
