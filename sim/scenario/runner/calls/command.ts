// Runs one command in a service's container, and collects what it prints.

import { stripVTControlCharacters } from 'node:util';
import type { CommandTarget } from '../../file/calls/call.ts';
import { fill, shellCommand } from '../../file/calls/placeholders.ts';
import type { Variables } from '../../file/calls/placeholders.ts';
import { answerWithin, failed } from './reach.ts';
import type { Answer, Failure, Reach } from './reach.ts';

const standardOutput = 1;

export async function runCommand(
  reach: Reach,
  { service, command }: CommandTarget,
  variables: Variables,
  timeoutMs: number,
): Promise<Answer> {
  const container = reach.containerOf(service);
  if (container === undefined) return failed('unanswered', `${service} is not running`);
  const words =
    typeof command === 'string' ? shellCommand(command, variables) : command.map((word) => fill(word, variables));
  if (words === undefined)
    return failed(
      'unexpected',
      "a value with special characters can't follow a here-document; put it in a variable first",
    );
  const chunks: { readonly stream: number; readonly bytes: Buffer }[] = [];
  let length = 0;

  function write(stream: number, data: Uint8Array): void {
    if (length <= reach.answerBytesMax) chunks.push({ stream, bytes: Buffer.from(data) });
    length += data.length;
  }

  const answerWith = (failure: Failure | undefined): Answer => ({
    text: textOf(chunks),
    data: textOf(chunks.filter(({ stream }) => stream === standardOutput)),
    server: container.pod.metadata.uid,
    isCut: length > reach.answerBytesMax,
    ...(failure && { failure }),
  });

  return answerWithin(
    reach,
    timeoutMs,
    (settle) => {
      const onExit = (code: number): void =>
        settle(answerWith(code === 0 ? undefined : { kind: 'failed', reason: `exit code ${code}` }));
      const kill = reach.kernel.exec(container.pod, container.name, words, onExit, { write, end() {} });
      if (typeof kill === 'function') return kill;
      const runs = reach.kernel.programs().some(({ pod }) => pod.metadata.uid === container.pod.metadata.uid);
      settle(failed('unanswered', runs ? kill : `${container.name} is not running`));
      return () => {};
    },
    () => answerWith({ kind: 'unanswered', reason: `no end after ${timeoutMs / 1000} s` }),
  );
}

function textOf(chunks: readonly { readonly bytes: Buffer }[]): string {
  const text = Buffer.concat(chunks.map(({ bytes }) => bytes)).toString();
  return stripVTControlCharacters(text).replaceAll('\r\n', '\n');
}
