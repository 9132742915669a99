// The simulator's probes port. A program passes every probe and hook unless its environment says otherwise
// (see behaviour.ts). Two commands have a fixed meaning: `exit CODE` and `sleep SECONDS`.

import type { ProbeRequest, ProbeResult } from '../../../../cluster/ports/probes.ts';
import type { SimContainer } from './host.ts';

export interface ProbeAnswer {
  readonly afterMs: number;
  readonly result: ProbeResult;
}

export function answerProbe(
  container: SimContainer | undefined,
  { action, timeoutMs }: ProbeRequest,
  wallMs: number,
  runtimeIsUp: boolean,
  waitMs = 0,
): ProbeAnswer {
  const answer = (outcome: ProbeResult['outcome'], message = '', afterMs = 1): ProbeAnswer =>
    afterMs > timeoutMs
      ? { afterMs: timeoutMs, result: { outcome: 'failure', message: `timed out after ${timeoutMs / 1000}s` } }
      : { afterMs, result: { outcome, message } };
  if (action.type === 'exec') {
    if (!runtimeIsUp) return answer('unknown', 'the runtime does not answer');
    if (container?.state !== 'running') return answer('unknown', 'the container is not running');
    const [program, argument = '0'] = action.command;
    if (program === 'sleep') return answer('success', '', (Number(argument) || 0) * 1000);
    if (program === 'exit') return answer(argument === '0' ? 'success' : 'failure', `command exited with ${argument}`);
  }
  if (container?.state !== 'running') return answer('failure', 'connection refused');
  const { servesAfterMs, hangsAfterMs, hangsForMs } = container.behaviour;
  const ageMs = wallMs - container.startedAtMs;
  if (ageMs < servesAfterMs) return answer('failure', 'connection refused');
  // A stand-in has no sockets. The machine asks the network whether it has clients.
  if (action.type === 'listens') return answer(action.isInUse ? 'failure' : 'success');
  const hangs = ageMs >= hangsAfterMs && ageMs < hangsAfterMs + hangsForMs;
  return answer('success', '', hangs ? Infinity : 1 + waitMs);
}
