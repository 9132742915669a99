// The building blocks of a page.

import { createContext } from 'preact';
import type { ComponentChildren, VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { capitalize } from '../data/format.ts';
import { asKnown } from '../data/health.ts';
import { hrefWith } from '../data/route.ts';
import type { Marked, Tone } from '../data/view.ts';
import { Prose } from './notices.tsx';

const linesMax = 10;

interface Titled {
  readonly title: string;
  readonly tools?: ComponentChildren;
  readonly children?: ComponentChildren;
}

export function Heading({ title, tone, tools, children }: Titled & { tone?: Tone | undefined }): VNode {
  return (
    <div class="heading">
      <div>
        <h1>
          {tone !== undefined && <i class={`mark ${tone}`} />}
          {title}
        </h1>
        <p class="muted">{children}</p>
      </div>
      <div class="tools">{tools}</div>
    </div>
  );
}

export function Card({ title, tools, children }: Titled): VNode {
  return (
    <section class="card" aria-label={title}>
      <div class="heading">
        <h2>{title}</h2>
        <div class="tools">{tools}</div>
      </div>
      {children}
    </section>
  );
}

export const Status = ({ tone, status }: Marked): VNode => (
  <span class="status">
    <i class={`mark ${tone}`} />
    {status}
  </span>
);

/** With `keepsCase`, the cause isn't capitalized, because it begins with a name. */
export const StatusWithCause = ({
  cause,
  keepsCase,
  ...mark
}: Marked & { cause: string; keepsCase?: boolean }): VNode => (
  <>
    <Status {...mark} />
    {cause !== '' && (
      <small class="cause">
        <Prose text={keepsCase ? cause : capitalize(cause)} />
      </small>
    )}
  </>
);

/** Whether the state may have changed unseen. */
export const IsOutdated = createContext(false);

/** A status that is about the present, so that it is good only while the page is up to date. */
export function CurrentStatus({ cause, ...mark }: Marked & { cause: string }): VNode {
  return <StatusWithCause {...asKnown(mark, useContext(IsOutdated))} cause={cause} />;
}

/** A list within a table's cell. */
export function Lines({ lines }: { lines: readonly ComponentChildren[] }): VNode {
  const more = lines.length - linesMax;
  return (
    <ul>
      {lines.slice(0, linesMax).map((line, index) => (
        <li key={index}>{line}</li>
      ))}
      {(more > 0 || lines.length === 0) && <li class="muted">{more > 0 ? `${more} more` : '–'}</li>}
    </ul>
  );
}

/** Leaves out facts that are empty. */
export function Facts({ facts }: { facts: Record<string, ComponentChildren> }): VNode | null {
  if (Object.keys(facts).length === 0) return null;
  return (
    <dl class="facts">
      {Object.entries(facts)
        .filter(([, value]) => value !== '' && value !== undefined)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export function Table({ columns, children }: { columns: readonly string[]; children: ComponentChildren }): VNode {
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} scope="col">
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** Shows the tab that the address names, or the first. */
export function Tabs({ tabs, selected }: { tabs: Record<string, VNode>; selected: string | undefined }): VNode {
  const names = Object.keys(tabs);
  const current = names.find((name) => name.toLowerCase() === selected) ?? names[0] ?? '';
  return (
    <section class="card" aria-label={current}>
      <nav class="tabs" aria-label="Details">
        {names.map((name) => (
          <a key={name} href={hrefWith({ tab: name.toLowerCase() })} aria-current={name === current && 'page'}>
            {name}
          </a>
        ))}
      </nav>
      <div key={current} class="stack">
        {tabs[current]}
      </div>
    </section>
  );
}
