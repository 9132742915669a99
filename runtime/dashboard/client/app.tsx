// The frame around every page: navigation, the state of the connection, and signing in.

import type { FunctionComponent, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { durationText } from '../../../cluster/objects/values/amounts.ts';
import type { RequestError } from './data/api.ts';
import { capitalize, plural } from './data/format.ts';
import { covers } from './data/health.ts';
import { useRoute } from './data/route.ts';
import { useView } from './data/use-view.ts';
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
import { IsOutdated } from './parts/layout.tsx';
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
  const { view, error, ageMs } = useView(namespace);

  const main = useRef<HTMLElement>(null);
  const address = route.path.join('/');
  useLayoutEffect(() => {
    document.title = `${parent === undefined ? capitalize(section || 'cluster') : route.path.at(-1)} · Shoal`;
    if (view !== null) main.current?.focus();
    scrollTo(0, 0);
  }, [address]);

  if (error?.status === 401) return <SignInPage error={error} />;
  const Page = pages.get(section) ?? NotFoundPage;
  return (
    <>
      <button class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <Header section={section} view={view} />
      <main ref={main} tabIndex={-1}>
        {view !== null && (view.isLost ? <StaleBanner ageMs={ageMs} error={error} /> : <Warnings view={view} />)}
        {view?.isLost && !covers(view, namespace) && (
          <Banner tone="warn" title="Other namespaces are unknown">
            This page has only loaded {view.workloads.namespace}.
          </Banner>
        )}
        <div class={view?.isLost ? 'page stale' : 'page'}>
          <Loaded from={{ data: view, error: view === null ? error : null }}>
            {(loaded) => (
              <IsOutdated.Provider value={loaded.isOutdated}>
                <Page key={address} view={loaded} route={route} />
              </IsOutdated.Provider>
            )}
          </Loaded>
        </div>
      </main>
    </>
  );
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
