// Says why a call keeps failing before any fault, and what usually mends that.

import { Unfit } from './driver.ts';
import type { Reply } from './sessions.ts';

export function explainFailure(reply: Reply, serviceNames: readonly string[]): string {
  const { operation, answer, error } = reply;
  const advice = adviceFor(reply, serviceNames);
  return `${operation} (${answer.call.text}) fails: ${error}${advice === undefined ? '' : `\n${advice}.`}`;
}

/** Otherwise a key that has lost all its values would look like an outage. Throws `Unfit`. */
export function requireEmptyKey({ answer, error }: Reply): void {
  if (error === undefined) return;
  const advice = answer.status === 404 ? 'Add "status: [200, 404]"' : 'It must succeed, and show nothing';
  throw new Unfit(`read (${answer.call.text}) fails for a key without values: ${error}\n${advice}.`);
}

function adviceFor({ operation, answer }: Reply, serviceNames: readonly string[]): string | undefined {
  const { call, failure, status = 0, headers = {} } = answer;
  if (failure?.kind === 'unanswered' && call.target.kind !== 'function' && answer.server === undefined) {
    const port = call.target.kind === 'request' ? ', with the port of its Service or inside its container' : '';
    return `Name one of ${serviceNames.join(', ')}${port}`;
  }
  if (status === 401 || status === 403)
    return operation === 'login'
      ? 'Check the credentials, and whether the form has a token to "pick"'
      : 'Give the workload a "login", or send what that has picked in "headers"';
  if (status < 300 || status >= 400) return undefined;
  return operation === 'read'
    ? 'Redirects are not followed. Name the final address, or check the "login"'
    : `If that means success, add "status: ${status}", and as "expect" a part of ${headers['location']} that the address of the login page lacks`;
}
