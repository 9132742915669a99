// The frame around every page: navigation, the state of the connection, and signing in.

import type { FunctionComponent, VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { dashboardLimits } from '../../../cluster/limits/dashboard.ts';
import { durationText } from '../../../cluster/objects/values/amounts.ts';
import type { RequestError } from './data/api.ts';
import { capitalize, plural } from './data/format.ts';
import { usePoll } from './data/poll.ts';
import { useRoute } from './data/route.ts';
import { loadView } from './data/view.ts';
import type { PageProps, View } from './data/view.ts';
import { Header } from './header.tsx';
import { ApplicationsPage } from './pages/applications.tsx';
import { ClusterPage } from './pages/cluster.tsx';
import { ControllersPage } from './pages/controllers.tsx';
import { NetworkPage } from './pages/network.tsx';
import { NodePage } from './pages/node.tsx';
import { PodPage } from './pages/pod.tsx';
import { ProjectsPage } from './pages/projects.tsx';
import { RehearsalPage } from './pages/rehearsal.tsx';
import { SignInPage } from './pages/sign-in.tsx';
import { StoragePage } from './pages/storage.tsx';
import { TimelinePage } from './pages/timeline.tsx';
import { Banner, Empty, Loaded, Prose } from './parts/notices.tsx';

const pages = new Map<string, FunctionComponent<PageProps>>([
  ['', ClusterPage],
  ['projects', ProjectsPage],
  ['nodes', NodePage],
  ['applications', ApplicationsPage],
  ['pods', PodPage],
  ['network', NetworkPage],
  ['storage', StoragePage],
  ['timeline', TimelinePage],
  ['controllers', ControllersPage],
  ['rehearsal', RehearsalPage],
]);

const NotFoundPage = (): VNode => (
  <Empty title="No such page">
    <a href="#/">Go to the cluster map</a>
  </Empty>
);

export function App(): VNode {
  const route = useRoute();
  const [section = '', parent] = route.path;
  const namespace = (section === 'nodes' ? '' : parent) ?? route.query['namespace'] ?? '';
  const { data, error } = usePoll(namespace, loadView);

  // While another namespace loads, the last view keeps the page, and with it the focus, in place.
  const last = useRef<View | null>(null);
  if (data !== null || error?.status === 401) last.current = data;
  const view = last.current;

  const main = useRef<HTMLElement>(null);
  const address = route.path.join('/');
  useLayoutEffect(() => {
    document.title = `${parent === undefined ? capitalize(section || 'cluster') : route.path.at(-1)} · Shoal`;
    if (view !== null) main.current?.focus();
    scrollTo(0, 0);
  }, [address]);

  const ageMs = useAge(view);
  const isStale = error !== null || ageMs > dashboardLimits.staleMs;
  if (error?.status === 401) return <SignInPage error={error} />;
  const Page = pages.get(section) ?? NotFoundPage;
  return (
    <>
      <button class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Header section={section} view={view} isStale={isStale} />
      <main ref={main} tabIndex={-1}>
        {view !== null && (isStale ? <StaleBanner ageMs={ageMs} error={error} /> : <Warnings view={view} />)}
        <div class={isStale ? 'page stale' : 'page'}>
          <Loaded from={{ data: view, error: view === null ? error : null }}>
            {(loaded) => <Page key={address} view={loaded} route={route} />}
          </Loaded>
        </div>
      </main>
    </>
  );
}

/** A request that hangs reports no error for a long time, so the age of the view is watched too. */
function useAge(view: View | null): number {
  const [nowMs, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setNow(Date.now()), 2 * dashboardLimits.refreshMs);
    return () => clearInterval(timer);
  }, [view]);
  return nowMs - (view?.receivedMs ?? nowMs);
}

function StaleBanner({ ageMs, error }: { ageMs: number; error: RequestError | null }): VNode {
  return (
    <Banner tone="warn" title="Connection lost">
      <Prose text={capitalize(error?.message ?? 'no answer yet')} />. Retrying.
      <span aria-live="off"> This is the cluster as it was {ageMs > 0 ? durationText(ageMs) : 'a moment'} ago.</span>
    </Banner>
  );
}

function Warnings({ view }: { view: View }): VNode {
  const age = typeof view.staleMs === 'number' && <span aria-live="off">, from {durationText(view.staleMs)} ago</span>;
  return (
    <>
      {!view.quorum && (
        <Banner tone="bad" title={`${view.peer} has no quorum`}>
          It refuses writes, and you see the last state that it knows{age}. If this outlasts an election, bring the
          missing voters back, or run <code>shoal recover</code> if they are gone for good.
        </Banner>
      )}
      {view.quorum && view.staleMs !== undefined && (
        <Banner tone="bad" title={`${view.peer} is not keeping up with the leader`}>
          You see the last state that it knows{age}. Ask another peer.
        </Banner>
      )}
      {view.workloads.omitted > 0 && (
        <Banner tone="info" title={`${plural(view.workloads.omitted, 'object')} not shown`}>
          Choose a namespace, or use kubectl to see them all.
        </Banner>
      )}
    </>
  );
}
