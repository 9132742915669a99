// Says why a call keeps failing before any fault, and what usually mends that.

import type { Call } from '../../file/calls/call.ts';
import { Unfit } from './driver.ts';
import { failureWithAnswer } from './sessions.ts';
import type { Reply } from './sessions.ts';

export function explainFailure(reply: Reply, serviceNames: readonly string[]): string {
  const { operation, answer } = reply;
  const error = failureWithAnswer(answer) ?? reply.error;
  const advice = adviceFor(reply, serviceNames);
  return `${operation} (${answer.call.text}) fails: ${error}${advice === undefined ? '' : `\n${advice}.`}`;
}

/** Otherwise a key that has lost all its values would look like an outage. Throws `Unfit`. */
export function requireEmptyKey({ answer, error }: Reply): void {
  if (error === undefined) return;
  const advice = answer.status === 404 ? 'Add "status: [200, 404]"' : 'It must succeed, and show nothing';
  throw new Unfit(
    `read (${answer.call.text}) fails for a key without values: ${failureWithAnswer(answer) ?? error}\n${advice}.`,
  );
}

function adviceOnAddress({ target }: Call, serviceNames: readonly string[]): string | undefined {
  if (target.kind === 'function') return undefined;
  const name = target.kind === 'request' ? target.host : target.service;
  if (!serviceNames.includes(name)) return `Name one of ${serviceNames.join(', ')}`;
  return target.kind === 'request'
    ? `Check the port. A Service is reached at its "port", and a pod or a compose service at the one inside its container`
    : undefined;
}

function adviceFor({ operation, answer }: Reply, serviceNames: readonly string[]): string | undefined {
  const { call, failure, status = 0, headers = {} } = answer;
  if (failure?.kind === 'unanswered' && answer.server === undefined) return adviceOnAddress(call, serviceNames);
  if (status === 401 || status === 403)
    return operation === 'login'
      ? 'Check the credentials, and whether the form has a token to "pick"'
      : 'Give the workload a "login", or send what that has picked in "headers"';
  if (status < 300 || status >= 400) return undefined;
  if (operation !== 'login' && /log-?in|sign.?in/i.test(headers['location'] ?? ''))
    return 'The client is not logged in. Check the "login"; many applications answer 200 to a wrong password';
  return operation === 'read'
    ? 'Redirects are not followed. Name the final address, or check the "login"'
    : `If that means success, add "status: ${status}", and as "expect" a part of ${headers['location']} that the address of the login page lacks`;
}
