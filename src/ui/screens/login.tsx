/** The login form. The broker answers it with a cookie, so the page never keeps a password or a token. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Segments } from '../components/basics.tsx'
import { Brand } from '../components/brand.tsx'
import { Input, valuesOf } from '../components/fields.tsx'
import { Failure } from '../components/page.tsx'
import { loginsOffered, Problem, send } from '../state/request.ts'

export function Login ({ offered }: { offered: readonly string[] }): VNode {
  const [kind, setKind] = useState(offered.includes('password') ? 'password' : 'token')
  const [problem, setProblem] = useState<Problem>()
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
          {problem && <Failure problem={problem} />}
          <button type='submit' class='button primary' disabled={isSending}>Log in</button>
          <p class='muted'>
            The first user is <code>admin</code>. Its password is in the folder that <code>ringmq security init</code>
            {' '}
            wrote.
          </p>
        </>}
    </form>
  </main>
}
