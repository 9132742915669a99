// The tail of a container's log.

import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { containersOf } from '../../../../cluster/objects/kinds/pod-containers.ts';
import type { Pod } from '../../../../cluster/objects/types.ts';
import { getJson, podPath, request } from '../data/api.ts';
import { usePoll } from '../data/poll.ts';
import { setQuery } from '../data/route.ts';
import type { Route } from '../data/route.ts';
import type { ShownPod } from '../data/view.ts';
import { Empty, Loaded } from './notices.tsx';

const colorCodes = /\p{Cc}\[[\d;]*m/gu;

export function Logs({ pod, route }: { pod: Pod; route: Route }): VNode {
  const { container = pod.spec.containers[0]?.name ?? '', previous = 'false' } = route.query;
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

export function ApplicationLogs({ pods, route }: { pods: readonly ShownPod[]; route: Route }): VNode {
  const chosen = pods.find(({ name }) => name === route.query['pod']) ?? pods[0];
  const polled = usePoll(chosen ? `${podPath(chosen.namespace, chosen.name)}?resourceVersion=0` : null, getJson<Pod>);
  if (chosen === undefined) return <Empty title="No pods" />;
  return (
    <>
      <label>
        Pod
        <select value={chosen.name} onChange={(event) => setQuery({ pod: event.currentTarget.value, container: '' })}>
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
