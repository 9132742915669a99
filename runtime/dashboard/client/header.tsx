// The bar at the top of every page.

import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Marked, View } from './data/view.ts';
import { Status } from './parts/layout.tsx';

/** The first section of each is the one that it links to. */
const navigation = {
  Projects: ['projects'],
  Cluster: ['', 'nodes'],
  Applications: ['applications', 'pods'],
  Network: ['network'],
  Storage: ['storage'],
  Timeline: ['timeline'],
  Controllers: ['controllers'],
  Rehearsal: ['rehearsal'],
};

export function Header({ section, view }: { section: string; view: View | null }): VNode {
  return (
    <header class="top">
      <span class="brand">
        <img src="icon.svg" alt="" />
        Shoal
      </span>
      <nav class="tabs" aria-label="Main">
        {Object.entries(navigation).map(([label, sections]) => (
          <a key={label} href={`#/${sections[0]}`} aria-current={sections.includes(section) && 'page'}>
            {label}
          </a>
        ))}
      </nav>
      {view !== null && (
        <>
          <Status {...connectionOf(view)} />
          <span class="user muted" title={`Signed in as ${view.user}`}>
            {view.user}
          </span>
        </>
      )}
      <ThemePicker />
    </header>
  );
}

function connectionOf({ isLost, isOutdated, quorum, peer }: View): Marked {
  if (isLost) return { tone: 'warn', status: 'Reconnecting' };
  if (!quorum) return { tone: 'bad', status: `No quorum at ${peer}` };
  return isOutdated ? { tone: 'warn', status: `${peer} is behind` } : { tone: 'good', status: `Live from ${peer}` };
}

function ThemePicker(): VNode {
  const [theme, setTheme] = useState(localStorage.getItem('shoal.theme') ?? 'auto');
  useLayoutEffect(() => {
    document.documentElement.dataset['theme'] = theme;
    localStorage.setItem('shoal.theme', theme);
  }, [theme]);
  return (
    <select aria-label="Theme" title="Theme" value={theme} onChange={(event) => setTheme(event.currentTarget.value)}>
      <option value="auto">Auto</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}
