// `POST /shoal/v1/notify/test`: calls a URL from this member, so that `shoal notify` stores only one that works.

import { textAt } from '../../../cluster/objects/fields.ts';
import type { ApiResponse } from '../../../cluster/protocol/request.ts';
import { callReceiver } from './calls.ts';
import type { Caller } from './calls.ts';
import { testMessage } from './message.ts';

export function serveTestCall(caller: Caller, request: unknown, respond: (response: ApiResponse) => void): void {
  const body = textAt(request, 'receiver') === 'heartbeat' ? null : testMessage(textAt(request, 'name'));
  callReceiver(caller, textAt(request, 'url'), body, (failure) =>
    respond({ status: 200, headers: { 'content-type': 'application/json' }, body: `${JSON.stringify({ failure })}\n` }),
  );
}
