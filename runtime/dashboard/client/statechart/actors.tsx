// A group of running actors, with the live statechart of the one that is selected.

import type { VNode } from 'preact';
import type { ActorReport, ActorView } from '../../../../cluster/protocol/dashboard.ts';
import { getJson } from '../data/api.ts';
import { usePoll } from '../data/poll.ts';
import { hrefWith, setQuery } from '../data/route.ts';
import type { Route } from '../data/route.ts';
import { Table } from '../parts/layout.tsx';
import { Empty, Loaded } from '../parts/notices.tsx';
import { Diagram } from './diagram.tsx';
import { contains, nameOf, transitionsIn, triggerOf } from './layout.ts';

export function Actors({ path, route }: { path: string; route: Route }): VNode {
  const polled = usePoll(path, getJson<ActorReport>);
  return <Loaded from={polled}>{(report) => <Report report={report} route={route} />}</Loaded>;
}

function Report({ report: { node, actors, charts }, route }: { report: ActorReport; route: Route }): VNode {
  const selected = actors.find((actor) => labelOf(actor) === route.query['actor']) ?? actors[0];
  const chart = selected && charts[selected.machine];
  if (selected === undefined || chart === undefined) {
    return <Empty title="No actor is running">{node} has not started it yet, or it has ended.</Empty>;
  }
  const expandAll = route.query['expand'] === 'all';
  const next = transitionsIn(chart).filter(({ source }) => selected.states.some((state) => contains(source, state)));
  return (
    <div class="actors">
      <div>
        <h3>Running on {node}</h3>
        <nav class="picker" aria-label="Actors">
          {actors.map((actor) => (
            <a
              key={`${actor.id} ${actor.child}`}
              href={hrefWith({ actor: labelOf(actor) })}
              aria-current={actor === selected}
            >
              <span>{labelOf(actor)}</span>
              <small>{actor.states.map(nameOf).join(', ')}</small>
            </a>
          ))}
        </nav>
      </div>
      <div class="stack">
        <div class="heading">
          <p class="tools">
            <strong>{labelOf(selected)}</strong>
            {selected.states.map((state) => (
              <code key={state}>{state}</code>
            ))}
          </p>
          {chart.states.some(({ states }) => states.length > 0) && (
            <label>
              <input
                type="checkbox"
                checked={expandAll}
                onChange={() => setQuery({ expand: expandAll ? '' : 'all' })}
              />
              Expand all states
            </label>
          )}
        </div>
        <Diagram chart={chart} actor={selected} expandAll={expandAll} />
        <p class="legend">
          <span>
            <code>▸</code> initial state
          </span>
          <span>
            <code>…</code> has inner states
          </span>
          <span>
            <code>+2</code> more transitions, shown on hover
          </span>
        </p>
        <Table columns={['Next state', 'Event [guard]']}>
          {next.map((each, index) => (
            <tr key={index}>
              <td>{each.target}</td>
              <td class="wrap">{triggerOf(each)}</td>
            </tr>
          ))}
        </Table>
      </div>
    </div>
  );
}

/** Ids look like `container/NAMESPACE/POD/NAME/UID`. A probe's id names the state that invoked it. */
function labelOf({ id, child, machine }: ActorView): string {
  const [kind = '', name = '', , container] = id.split('/');
  if (child !== undefined) {
    const purpose = /startup|liveness|readiness/.exec(child.toLowerCase())?.[0];
    return [container ?? kind, purpose, machine].filter(Boolean).join(' ');
  }
  switch (kind) {
    case 'pod':
    case 'volumes':
    case 'resize':
    case 'lease':
    case 'nodes':
      return machine;
    case 'container':
      return `container ${container}`;
    case 'controllers':
      return name;
    default:
      return id;
  }
}
