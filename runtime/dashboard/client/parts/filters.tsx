// The namespace picker and the search box.

import type { VNode } from 'preact';
import { setQuery } from '../data/route.ts';
import type { Route } from '../data/route.ts';
import type { PageProps } from '../data/view.ts';

export function Filters({ view, route }: PageProps): VNode {
  const { namespace = '', search = '' } = route.query;
  const namespaces = [...new Set(['', ...view.workloads.namespaces, namespace])];
  return (
    <>
      <select
        aria-label="Namespace"
        value={namespace}
        onChange={(event) => setQuery({ namespace: event.currentTarget.value })}
      >
        {namespaces.map((name) => (
          <option key={name} value={name}>
            {name || 'All namespaces'}
          </option>
        ))}
      </select>
      <input
        type="search"
        aria-label="Filter by name"
        placeholder="Filter by name"
        value={search}
        onInput={(event) => setQuery({ search: event.currentTarget.value })}
      />
    </>
  );
}

export const matches = ({ query }: Route, name: string): boolean =>
  name.toLowerCase().includes((query['search'] ?? '').trim().toLowerCase());
