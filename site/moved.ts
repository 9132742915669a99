// Forwards the old addresses that moved.txt lists. The site is static and an anchor never reaches a server, so a script
// in the old page does that.

import { pageOf, read } from './pages.ts';

const moves = [...read('site/moved.txt').matchAll(/^([\w/-]+\.md)(#\S+)? ([\w/-]+\.md)(#\S+)?$/gm)].map(
  ([, from, fromAnchor = '', to, toAnchor = '']) => ({
    page: pageOf(`docs/${from}`),
    anchor: fromAnchor,
    target: `/${pageOf(`docs/${to}`).replace(/\.md$/, '.html')}${toAnchor}`,
  }),
);

/** Whether the whole page has moved, so that it only points to its successor. */
export const hasMoved = (page: string): boolean => moves.some((move) => move.page === page && move.anchor === '');

/** The script for the head of a page, or null if nothing has moved from there. */
export function forwardingScript(page: string): string | null {
  const own = moves.filter((move) => move.page === page);
  if (own.length === 0) return null;
  const targets = Object.fromEntries(own.map(({ anchor, target }) => [anchor, target]));
  return `{
    const targets = ${JSON.stringify(targets)};
    const target = targets[location.hash] ?? targets['']?.replace(/#.*|$/, () => location.hash);
    if (target !== undefined) location.replace(target);
  }`;
}
