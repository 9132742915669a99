// The figures of /metrics: how requests are counted, in transcripts; that there is a bound; the text itself.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { attributesOf } from '../../../../../cluster/api/access/attributes.ts';
import { parseQuery } from '../../../../../cluster/api/model/query.ts';
import type { Query } from '../../../../../cluster/api/model/query.ts';
import type { ApiRequest } from '../../../../../cluster/protocol/request.ts';
import { requestId } from '../../../../../cluster/ids.ts';
import { metricsText } from '../../../../../cluster/metrics.ts';
import { createState } from '../../../../../cluster/state/state.ts';
import type { Core } from '../../../../../actors/core/core.ts';
import { createRequestFigures } from '../../../../../actors/member/serving/requests.ts';
import { transcripts } from '../../../../transcript.ts';
import type { TranscriptCommand } from '../../../../transcript.ts';

function session(): (command: TranscriptCommand) => string {
  let nowMs = 0;
  const figures = createRequestFigures({ now: () => nowMs, state: createState() } as unknown as Core);
  return ({ name, words, options }) => {
    const [id = '', what = ''] = words;
    switch (name) {
      case 'ask': {
        const rest = Object.entries(options).find(([key]) => key.startsWith('/')) ?? [words[2] ?? ''];
        const request = requestOf(id, what, rest.join('='), options['type']);
        figures.received(request, attributesOf(request, parseQuery(request.query) as Query));
        return 'ok';
      }
      case 'stream': figures.started(requestId(id)); return 'ok';
      case 'answer': figures.completed(requestId(id), Number(what)); return 'ok';
      case 'gone': figures.completed(requestId(id), null); return 'ok';
      case 'wait': nowMs += Number(options['ms']); return 'ok';
      case 'page': {
        const lines = metricsText(figures.families()).split('\n');
        const shown = id === 'totals' ? 'apiserver_request_total' : '';
        return lines.filter((line) => isNews(line) && line.startsWith(shown)).join('\n');
      }
      default: throw new Error(name);
    }
  };
}

function requestOf(id: string, method: string, target: string, type = 'application/json'): ApiRequest {
  const [path = '', query = ''] = target.split('?');
  return {
    id: requestId(id), method, path, query, headers: { 'content-type': type }, body: null,
    user: { name: 'a', groups: [] },
  };
}

const isNews = (line: string): boolean => !line.includes('_bucket') || line.includes('le="0.05"');

transcripts((name, body) => test(`transcript ${name}`, body), 'test/data/metrics', session);

test('there are so many series and no more: the rest is counted together', () => {
  const figures = createRequestFigures({ now: () => 0, state: createState() } as unknown as Core, 2);
  for (const kind of ['pods', 'nodes', 'secrets', 'events', 'pods']) {
    const request = requestOf('a', 'GET', `/api/v1/${kind}/x`);
    figures.received(request, attributesOf(request, new Map()));
    figures.completed(request.id, 200);
  }
  const total = figures.families().find(({ name }) => name === 'apiserver_request_total');
  assert.equal(total?.samples.map(({ labels, value }) => [labels['resource'], value]),
    [['pods', 2], ['nodes', 1], [undefined, 2]]);
});

test('labels are quoted as Prometheus reads them', () => {
  const samples = [{ labels: { a: 'x"y\\z\n', b: '' }, value: 1.5 }];
  assert.is(metricsText([{ name: 'n', type: 'gauge', help: 'Words.', samples }, {
    name: 'none', type: 'gauge', help: 'Nothing.', samples: [],
  }]), '# HELP n Words.\n# TYPE n gauge\nn{a="x\\"y\\\\z\\n",b=""} 1.5\n');
});

test.run();
