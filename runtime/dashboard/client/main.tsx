// Starts the dashboard in the browser.

import { render } from 'preact';
import { App } from './app.tsx';
import { redeemLink } from './data/api.ts';

// A link that is pasted into an open tab changes only the fragment.
addEventListener('hashchange', () => {
  if (location.hash.startsWith('#code=')) location.reload();
});
await redeemLink();
render(<App />, document.body);
