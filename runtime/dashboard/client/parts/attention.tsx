// The front page's lists of what is wrong, and of what one failure would stop. Each item has its cause.

import type { VNode } from 'preact';
import type { Listed } from '../../../../cluster/protocol/dashboard.ts';
import { capitalize } from '../data/format.ts';
import type { Survival } from '../../../../cluster/protocol/dependencies.ts';
import { flattened, problemsOf } from '../data/problems.ts';
import type { ShownProblem } from '../data/problems.ts';
import { href } from '../data/route.ts';
import { causeOf } from '../data/view.ts';
import type { ShownApplication, View } from '../data/view.ts';
import { Card } from './layout.tsx';
import { Prose } from './notices.tsx';

const openItems = 4;

export function NeedsAttention({ view }: { view: View }): VNode {
  const { services = [], ingresses = [] } = view.workloads;
  const problems = problemsOf(view);
  const all = flattened(problems);
  const subjects = new Set(all.map(({ subject }) => subject));
  const claims = view.claims.filter(({ namespace, name }) => !subjects.has(`claim/${namespace}/${name}`));
  const unhealthy = view.applications.filter(
    (application) =>
      ['Down', 'Degraded', 'Failed'].includes(application.status) &&
      !all.some((each) => each.application === application),
  );
  const listed = (isBroken: boolean): VNode[] =>
    problems.filter(({ headline }) => (headline !== null) === isBroken).map(itemOf);
  const items = [
    ...listed(true),
    ...unhealthy.map((application) => (
      <li key={application.id}>
        {linkTo(application)} {application.status === 'Failed' ? 'has failed' : `has ${application.ready} pods ready`}.{' '}
        <span class="muted">{capitalize(causeOf(application))}</span>
      </li>
    )),
    ...itemsOf('Claim', 'storage', claims),
    ...itemsOf('Ingress', 'network', ingresses),
    ...itemsOf('Service', 'network', services),
    ...listed(false),
  ];
  return <Notes title="Needs attention" items={items} />;
}

const itemOf = ({ message, application, consequences = [] }: ShownProblem): VNode => (
  <li key={message}>
    <Prose text={message} /> {application && <>Go to {linkTo(application)}.</>}
    {consequences.length > 0 && <ul class="consequences">{consequences.map(itemOf)}</ul>}
  </li>
);

const itemsOf = (kind: string, page: string, objects: readonly Listed[]): VNode[] =>
  objects
    .filter(({ cause }) => cause !== '')
    .map(({ namespace, name, cause }) => (
      <li key={`${kind}/${namespace}/${name}`}>
        {kind} <a href={href([page], { namespace, search: name })}>{name}</a>.{' '}
        <span class="muted">{capitalize(cause)}</span>
      </li>
    ));

export function SinglePoints({ survival }: { survival: Survival }): VNode {
  const { exceptions, omitted, notChecked, caveats = [] } = survival;
  const items = [
    ...exceptions.map(({ message, fix, isChosen }) => (
      <li key={message}>
        {isChosen && 'By choice: '}
        {message}{' '}
        <span class="muted">
          <Prose text={fix} />
        </span>
      </li>
    )),
    ...(omitted > 0 ? [<li key="omitted">{omitted} more are not shown.</li>] : []),
    ...notChecked.map((what) => (
      <li key={what}>
        <Prose text={`Not checked: ${what}`} />
      </li>
    )),
    ...caveats.map((caveat) => <li key={caveat}>{caveat}</li>),
  ];
  return <Notes title="Single points of failure" items={items} />;
}

const fullNameOf = ({ namespace, name }: Pick<ShownApplication, 'namespace' | 'name'>): string =>
  namespace === 'default' ? name : `${namespace}/${name}`;

const linkTo = ({ namespace, kind, name }: ShownApplication): VNode => (
  <a href={href(['applications', namespace, kind, name])}>{fullNameOf({ namespace, name })}</a>
);

function Notes({ title, items }: { title: string; items: readonly VNode[] }): VNode | null {
  if (items.length === 0) return null;
  return (
    <Card title={title}>
      <ul class="notes">{items.slice(0, openItems)}</ul>
      {items.length > openItems && (
        <details>
          <summary>{items.length - openItems} more</summary>
          <ul class="notes">{items.slice(openItems)}</ul>
        </details>
      )}
    </Card>
  );
}
