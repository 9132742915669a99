// What a browser sees until it is signed in. The page keeps polling, so it moves on by itself once that succeeds.

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { dashboardPath, isServedByPeer, request, setToken } from '../data/api.ts';
import type { RequestError } from '../data/api.ts';
import { capitalize } from '../data/format.ts';
import { findProvider, signInFailure, visitProvider } from '../data/provider.ts';
import type { Provider } from '../data/provider.ts';

export function SignInPage({ error }: { error: RequestError }): VNode {
  const local =
    error.reason === 'SignInRequired' ? (
      <NewLink />
    ) : (
      <p>The credentials in your kubeconfig have expired or were revoked. Replace them, and this page will continue.</p>
    );
  return (
    <main class="sign-in card">
      <h1 class="brand">
        <img src="icon.svg" alt="" />
        Sign in to Shoal
      </h1>
      {isServedByPeer ? (
        <>
          <ProviderButton />
          <TokenForm />
        </>
      ) : (
        local
      )}
    </main>
  );
}

function NewLink(): VNode {
  const [message, setMessage] = useState('');
  const ask = (): Promise<void> =>
    request('/local/link', 'POST')
      .then(
        () => 'The link is in the terminal.',
        (error: Error) => capitalize(error.message),
      )
      .then(setMessage);
  return (
    <>
      <p>
        Open the link in the terminal that runs <code>shoal dashboard</code> or <code>npm start</code>. Each link works
        once, within an hour.
      </p>
      <button class="primary" onClick={ask}>
        Print a new link in the terminal
      </button>
      <p class="muted" role="status">
        {message}
      </p>
    </>
  );
}

/** Shows nothing on a peer that has no OpenID provider. */
function ProviderButton(): VNode {
  const [provider, setProvider] = useState<Provider | null>(null);
  const [message, setMessage] = useState(signInFailure);
  const fail = (error: RequestError): void => setMessage(error.status === 404 ? '' : error.message);
  useEffect(() => void findProvider().then(setProvider, fail), []);
  return (
    <>
      {provider && (
        <button class="primary" onClick={() => visitProvider(provider).catch(fail)}>
          Sign in with {URL.parse(provider.endpoint)?.hostname}
        </button>
      )}
      {message && <p role="alert">{capitalize(message)}</p>}
    </>
  );
}

function TokenForm(): VNode {
  const [token, setText] = useState('');
  const [message, setMessage] = useState('');
  function submit(event: Event): void {
    event.preventDefault();
    setMessage('Signing in…');
    request(dashboardPath('overview'), 'GET', token).then(
      () => setToken(token),
      (error: RequestError) =>
        setMessage(error.status === 401 ? 'This token is invalid or has expired.' : capitalize(error.message)),
    );
  }
  return (
    <form class="stack" onSubmit={submit}>
      <p>
        Run <code>shoal dashboard</code> to sign in with your kubeconfig, or paste a token from{' '}
        <code>kubectl create token NAME</code>. It is forgotten when you leave the page.
      </p>
      <input
        type="password"
        aria-label="Token"
        placeholder="Token"
        autocomplete="off"
        required
        pattern="[!-~]+"
        value={token}
        onInput={(event) => setText(event.currentTarget.value.trim())}
      />
      <button class="primary">Sign in</button>
      <p class="muted" role="status">
        {message}
      </p>
    </form>
  );
}
