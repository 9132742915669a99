// Runs a rehearsal, or opens a saved one.

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { dashboardLimits } from '../../../../cluster/limits/dashboard.ts';
import { durationText } from '../../../../cluster/objects/values/amounts.ts';
import type { RehearsalRun } from '../../../../cluster/protocol/dashboard.ts';
import type { Rehearsal } from '../../../../sdk/rehearsal.ts';
import { getJson, isServedByPeer, request } from '../data/api.ts';
import { usePoll } from '../data/poll.ts';
import { parseRehearsal } from '../data/rehearsal.ts';
import type { PageProps } from '../data/view.ts';
import { Heading } from '../parts/layout.tsx';
import { Banner, Empty, Prose } from '../parts/notices.tsx';
import { RehearsalResult } from './rehearsal-result.tsx';

interface Run extends RehearsalRun {
  readonly result: Rehearsal | null;
}
interface Opened {
  readonly name: string;
  readonly result: Rehearsal;
}

const runPath = '/local/rehearsal';
/** Kept while the user looks at other pages. */
let lastOpened: Opened | null = null;

async function loadRun(path: string, previous: Run | null): Promise<Run> {
  const run = await getJson<RehearsalRun>(path);
  const isKnown = previous !== null && previous.finishedMs === run.finishedMs;
  return { ...run, result: isKnown ? previous.result : parseRehearsal(await request(`${path}/result`)) };
}

export function RehearsalPage({ view, route }: PageProps): VNode {
  const { data: run } = usePoll(isServedByPeer ? null : runPath, loadRun);
  const [opened, setOpened] = useState(lastOpened);
  const [withFixes, setWithFixes] = useState(true);
  const [error, setError] = useState<string | null>(null);

  function show(next: Opened | null): void {
    lastOpened = next;
    setOpened(next);
    setError(null);
  }

  async function open(input: HTMLInputElement): Promise<void> {
    const file = input.files?.[0];
    if (file === undefined) return;
    input.value = '';
    if (file.size > dashboardLimits.rehearsalBytesMax) return setError(`${file.name} is too large.`);
    const parsed = parseRehearsal(await file.text());
    if (parsed === null) setError(`${file.name} is not the output of \`shoal rehearse -o json\`.`);
    else show({ name: file.name, result: parsed });
  }

  function startOrCancel(): void {
    show(null);
    request(`${runPath}?fixes=${withFixes}`, run?.running ? 'DELETE' : 'POST').catch(({ message }: Error) =>
      setError(message),
    );
  }

  const result = opened?.result ?? run?.result;
  const failure = error ?? (opened === null && run?.error);
  const source =
    opened === null ? `Rehearsed ${durationText(Date.now() - (run?.finishedMs ?? 0))} ago` : `From ${opened.name}`;
  const tools = (
    <>
      {!isServedByPeer && (
        <>
          <label>
            <input type="checkbox" checked={withFixes} onChange={() => setWithFixes(!withFixes)} />
            Look for fixes
          </label>
          <button class="primary" onClick={startOrCancel}>
            {run?.running ? 'Cancel' : 'Rehearse now'}
          </button>
        </>
      )}
      <label class="button">
        Open a result
        <input type="file" accept=".json" onChange={(event) => open(event.currentTarget)} />
      </label>
    </>
  );
  return (
    <>
      <Heading title="Rehearsal" tools={tools}>
        Fails each node and zone in a simulated copy of the cluster. The real one is only read.
      </Heading>
      {failure && (
        <Banner tone="bad" title="No result">
          <Prose text={failure} />
        </Banner>
      )}
      {run?.running && (
        <Banner tone="info" title="Rehearsing">
          This takes seconds for a few nodes, and minutes for many.
        </Banner>
      )}
      {result ? (
        <RehearsalResult view={view} route={route} rehearsal={result} source={source} />
      ) : (
        <div class="card">
          <Empty title="No rehearsal yet">
            {isServedByPeer ? 'Open' : 'Rehearse now, or open'} the output of <code>shoal rehearse -o json</code>, to
            see which applications each failure would take down.
          </Empty>
        </div>
      )}
    </>
  );
}
