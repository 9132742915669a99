// The front page's lists of what is wrong, and of what one failure would stop. Each item has its cause.

import type { VNode } from 'preact';
import { subjectOf } from '../../../../cluster/objects/kinds/applications.ts';
import type { Listed, ProblemView } from '../../../../cluster/protocol/dashboard.ts';
import { capitalize } from '../data/format.ts';
import type { Survival } from '../../../../cluster/protocol/dependencies.ts';
import { isOutage, isTrouble } from '../data/health.ts';
import { flattened, problemsOf } from '../data/problems.ts';
import type { ShownProblem } from '../data/problems.ts';
import type { ShownProject } from '../data/projects.ts';
import { href } from '../data/route.ts';
import type { ShownApplication, View } from '../data/view.ts';
import { Card } from './layout.tsx';
import { LogLink } from './logs.tsx';
import { Prose } from './notices.tsx';

const openItems = 4;
/** Outages are never folded away, up to about a screen of them. */
const openOutagesMax = 20;

export function NeedsAttention({ view }: { view: View }): VNode {
  const { services = [], ingresses = [] } = view.workloads;
  const problems = problemsOf(view);
  const subjects = new Set(flattened(problems).map(({ subject }) => subject));
  const claims = view.claims.filter(({ namespace, name }) => !subjects.has(`claim/${namespace}/${name}`));
  const unreportedRoutes = ingresses.filter(
    ({ kind, namespace, name }) => kind === 'HTTPRoute' && !subjects.has(`httproute/${namespace}/${name}`),
  );
  const items = [
    ...problems.filter(isTrouble).map(itemOf),
    ...itemsOf('Claim', 'storage', claims),
    ...itemsOf(
      'Ingress',
      'network',
      ingresses.filter(({ kind }) => kind === undefined),
    ),
    ...itemsOf('HTTPRoute', 'network', unreportedRoutes),
    ...itemsOf('Service', 'network', services),
    ...problems.filter((problem) => !isTrouble(problem)).map(itemOf),
  ];
  return <Notes title="Needs attention" items={items} openCount={openCountOf(problems)} />;
}

/** The problems of one project. */
export function ProjectProblems({ view, project }: { view: View; project: ShownProject }): VNode {
  const items = project.problems.map((problem) => {
    const application = view.applications.find((each) => subjectOf(each) === problem.subject);
    return itemOf({ ...problem, application });
  });
  return <Notes title="Needs attention" items={items} openCount={openCountOf(project.problems)} />;
}

const openCountOf = (problems: readonly ProblemView[]): number =>
  Math.min(openOutagesMax, Math.max(openItems, problems.findLastIndex(isOutage) + 1));

const itemOf = ({ message, application, consequences = [] }: Omit<ShownProblem, 'headline'>): VNode => (
  <li key={message}>
    <Prose text={message} />{' '}
    {application && (
      <>
        Go to {linkTo(application)}. <LogLink application={application} />
      </>
    )}
    {consequences.length > 0 && (
      <Folded class="consequences" items={consequences.map(itemOf)} openCount={openOutagesMax} />
    )}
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
  return <Notes title="Single points of failure" items={items} openCount={openItems} />;
}

const fullNameOf = ({ namespace, name }: Pick<ShownApplication, 'namespace' | 'name'>): string =>
  namespace === 'default' ? name : `${namespace}/${name}`;

const linkTo = ({ namespace, kind, name }: ShownApplication): VNode => (
  <a href={href(['applications', namespace, kind, name])}>{fullNameOf({ namespace, name })}</a>
);

interface Items {
  readonly items: readonly VNode[];
  readonly openCount: number;
}

function Notes({ title, ...list }: Items & { title: string }): VNode | null {
  if (list.items.length === 0) return null;
  return (
    <Card title={title}>
      <Folded class="notes" {...list} />
    </Card>
  );
}

const Folded = ({ class: name, items, openCount }: Items & { class: string }): VNode => (
  <>
    <ul class={name}>{items.slice(0, openCount)}</ul>
    {items.length > openCount && (
      <details>
        <summary>{items.length - openCount} more</summary>
        <ul class={name}>{items.slice(openCount)}</ul>
      </details>
    )}
  </>
);
