// Starts the dashboard in the browser.

import { render } from 'preact';
import { App } from './app.tsx';
import { isServedByPeer, redeemLink } from './data/api.ts';
import { completeSignIn } from './data/provider.ts';

// A link that is pasted into an open tab changes only the fragment.
addEventListener('hashchange', () => {
  if (location.hash.startsWith('#code=')) location.reload();
});
await (isServedByPeer ? completeSignIn() : redeemLink());
render(<App />, document.body);
