// The page's address. Everything that selects a view is in the fragment, so every view has a link.

import { useLayoutEffect, useState } from 'preact/hooks';

export interface Route {
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

export function currentRoute(): Route {
  const [path = '', query] = location.hash.slice(1).split('?');
  return { path: path.split('/').filter(Boolean).map(decode), query: Object.fromEntries(new URLSearchParams(query)) };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useLayoutEffect(() => {
    const update = (): void => setRoute(currentRoute());
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  return route;
}

export function href(path: Route['path'], query: Route['query'] = {}): string {
  const search = String(new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')));
  return `#/${path.map(encodeURIComponent).join('/')}${search === '' ? '' : `?${search}`}`;
}

/** A link to this page with some parameters changed. An empty value removes one. */
export function hrefWith(changes: Route['query']): string {
  const { path, query } = currentRoute();
  return href(path, { ...query, ...changes });
}

/** Changes parameters without adding to the browser's history. */
export function setQuery(changes: Route['query']): void {
  history.replaceState(null, '', hrefWith(changes));
  dispatchEvent(new Event('hashchange'));
}
