// The tail of a container's log.

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { containersOf } from '../../../../cluster/objects/kinds/pod-containers.ts';
import type { ContainerStatus, Pod } from '../../../../cluster/objects/types.ts';
import { getJson, podPath, request } from '../data/api.ts';
import { isAiling, suspectOf } from '../data/health.ts';
import { usePoll } from '../data/poll.ts';
import { href, setQuery } from '../data/route.ts';
import type { Route } from '../data/route.ts';
import type { ShownApplication, ShownPod } from '../data/view.ts';
import { Empty, Loaded } from './notices.tsx';

const colorCodes = /\p{Cc}\[[\d;]*m/gu;

export function Logs({ pod, route }: { pod: Pod; route: Route }): VNode {
  const { container = suspectContainerOf(pod), previous = 'false' } = route.query;
  const { logLinesMax, logBytesMax } = dashboardLimits;
  const query = new URLSearchParams({ container, previous, tailLines: `${logLinesMax}`, limitBytes: `${logBytesMax}` });
  const log = usePoll(`${podPath(pod.metadata.namespace ?? '', pod.metadata.name)}/log?${query}`, (path) =>
    request(path),
  );
  return (
    <>
      <div class="tools">
        <select
          aria-label="Container"
          value={container}
          onChange={(event) => setQuery({ container: event.currentTarget.value })}
        >
          {containersOf(pod).map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <label>
          <input
            type="checkbox"
            checked={previous === 'true'}
            onChange={(event) => setQuery({ previous: event.currentTarget.checked ? 'true' : '' })}
          />
          Previous run
        </label>
      </div>
      <Loaded from={log}>{(text) => (text === '' ? <Empty title="The log is empty" /> : <Tail text={text} />)}</Loaded>
    </>
  );
}

/** The container that holds the pod up or has failed, or else its first. */
function suspectContainerOf({ spec, status }: Pod): string {
  const { initContainerStatuses: inits = [], containerStatuses: mains = [] } = status ?? {};
  const isUnready = ({ ready, state }: ContainerStatus): boolean => ready !== true && state?.terminated?.exitCode !== 0;
  const hasRestarted = ({ restartCount = 0 }: ContainerStatus): boolean => restartCount > 0;
  const suspect = [...inits, ...mains].find(isUnready) ?? mains.find(hasRestarted);
  return suspect?.name ?? spec.containers[0]?.name ?? '';
}

/** Leads to the log of the container that the application's problem names, for a crash to the run that crashed. */
export function LogLink({ application }: { application: ShownApplication }): VNode | null {
  const { namespace, kind, name, problem } = application;
  const suspect = suspectOf(application);
  if (suspect === undefined || suspect.node === '' || !isAiling(suspect)) return null;
  const container = problem?.culprit?.container ?? '';
  const query = { tab: 'logs', pod: suspect.name, container, previous: container === '' ? '' : 'true' };
  return (
    <a href={href(['applications', namespace, kind, name], query)} aria-label={`See the log of ${suspect.name}`}>
      See the log.
    </a>
  );
}

export function ApplicationLogs({ application, route }: { application: ShownApplication; route: Route }): VNode {
  const { pods } = application;
  // The log that is being read stays, also when another pod begins to fail.
  const shown = useRef<string | undefined>(undefined);
  const named = (name: string | undefined): ShownPod | undefined => pods.find((pod) => pod.name === name);
  const chosen = named(route.query['pod']) ?? named(shown.current) ?? suspectOf(application);
  shown.current = chosen?.name;
  const polled = usePoll(chosen ? `${podPath(chosen.namespace, chosen.name)}?resourceVersion=0` : null, getJson<Pod>);
  if (chosen === undefined) return <Empty title="No pods" />;
  return (
    <>
      <label>
        Pod
        <select
          value={chosen.name}
          onChange={(event) => setQuery({ pod: event.currentTarget.value, container: '', previous: '' })}
        >
          {pods.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <Loaded from={polled}>{(pod) => <Logs pod={pod} route={route} />}</Loaded>
    </>
  );
}

/** Follows the end of the log, and holds still while the user has scrolled up. */
function Tail({ text }: { text: string }): VNode {
  const box = useRef<HTMLPreElement>(null);
  const [paused, setPaused] = useState<string | null>(null);
  useLayoutEffect(() => {
    if (paused === null) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [text, paused]);
  const scrolled = ({ scrollHeight, scrollTop, clientHeight }: HTMLElement): void =>
    setPaused(scrollHeight - scrollTop - clientHeight < 2 ? null : (paused ?? text));
  return (
    <>
      <pre
        ref={box}
        class="log"
        role="region"
        aria-label="Log output"
        tabIndex={0}
        onScroll={(event) => scrolled(event.currentTarget)}
      >
        {(paused ?? text).replace(colorCodes, '')}
      </pre>
      <small>
        {paused === null
          ? `Following the last ${dashboardLimits.logLinesMax} lines.`
          : 'Paused. Scroll to the end to follow.'}
      </small>
    </>
  );
}
