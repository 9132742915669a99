// What a page shows when its data is missing, refused or out of date.

import type { ComponentChildren, VNode } from 'preact';
import { capitalize } from '../data/format.ts';
import { covers } from '../data/health.ts';
import type { Polled } from '../data/poll.ts';
import type { Tone, View } from '../data/view.ts';

interface Notice {
  readonly title: string;
  readonly children?: ComponentChildren;
}

export function Banner({ tone, title, children }: Notice & { tone: Tone }): VNode {
  return (
    <p class={`banner ${tone}`} role="alert">
      <strong>{title}.</strong> {children}
    </p>
  );
}

export function Empty({ title, children }: Notice): VNode {
  return (
    <div class="empty">
      <strong>{title}</strong>
      <p class="muted">{children}</p>
    </div>
  );
}

/** For an object that the view lacks. Only a current view of its namespace shows that it is gone. */
export function Missing({ view, namespace, title, children }: Notice & { view: View; namespace: string }): VNode {
  if (view.isOutdated) return <Empty title="Unknown">Whether it exists can’t be told until the cluster answers.</Empty>;
  return covers(view, namespace) ? <Empty title={title}>{children}</Empty> : <Loading />;
}

const Loading = (): VNode => (
  <p class="empty muted" role="status">
    Loading…
  </p>
);

export function NoneListed({ title, isFiltered }: { title: string; isFiltered: boolean }): VNode {
  return (
    <Empty title={title}>
      {isFiltered ? 'None matches the filter.' : 'There are none here that your roles let you list.'}
    </Empty>
  );
}

export function Forbidden({ children }: { children: ComponentChildren }): VNode {
  return <Empty title="Your roles don’t allow this">{children}</Empty>;
}

/** Sets what a message has between backticks as code. */
export function Prose({ text }: { text: string }): VNode {
  return <>{text.split('`').map((part, index) => (index % 2 === 1 ? <code key={index}>{part}</code> : part))}</>;
}

export function Loaded<T>({
  from: { data, error },
  children,
}: {
  from: Polled<T>;
  children: (data: T) => VNode;
}): VNode {
  const message = <Prose text={capitalize(error?.message ?? '')} />;
  if (data !== null) {
    return (
      <>
        {error !== null && (
          <Banner tone="warn" title="Out of date">
            {message}
          </Banner>
        )}
        {children(data)}
      </>
    );
  }
  if (error === null) return <Loading />;
  return error.status === 403 ? <Forbidden>{message}</Forbidden> : <Empty title="Not available">{message}</Empty>;
}
