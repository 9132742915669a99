// What the kubectl report shows of a run is the same in the next one, and lined up as kubectl lines it up.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { steady } from '../../conformance/steady.ts';

test('a table: names, ages and addresses, in columns as wide as they are then', () => {
  assert.is(steady([
    'NAME                 READY   STATUS    RESTARTS        AGE     IP            NODE',
    'd1-5c8d7f9b4-x2b4z   1/1     Running   2 (5m12s ago)   3d21h   127.18.1.76   peer-2',
  ].join('\n')), [
    'NAME                  READY   STATUS    RESTARTS        AGE   IP         NODE',
    'd1-xxxxxxxxxx-xxxxx   1/1     Running   2 (5m12s ago)   1s    10.0.0.1   peer-2',
  ].join('\n'));
});

test('two tables below each other', () => {
  assert.is(steady('NAME     AGE\npod/p1   12m\n\nNAME     AGE\nsvc/p1   1d\n'),
    'NAME     AGE\npod/p1   1s\n\nNAME     AGE\nsvc/p1   1s');
});

test('a table within a description', () => {
  assert.is(steady(['IP:      127.18.1.76', 'Events:',
    '  Type    Reason   Age                From     Message',
    '  ----    ------   ----               ----     -------',
    '  Normal  BackOff  12s (x2 over 14s)  kubelet  Back-off'].join('\n')), ['IP:      10.0.0.1', 'Events:',
    '  Type    Reason   Age              From     Message',
    '  ----    ------   ----             ----     -------',
    '  Normal  BackOff  1s (x2 over 1s)  kubelet  Back-off'].join('\n'));
});

test('what kubectl says of its own haste is left out', () => {
  const glog = '21 03:38:51.701974   17442';
  assert.is(steady([
    `I12${glog} request.go:729] Waited for 1.1s due to client-side throttling, not priority and fairness`,
    `W12${glog} reflector.go:492] tools: watch of *unstructured.Unstructured ended with: very short watch: x`,
    `W12${glog} reflector.go:561] watchtools: failed to list configmaps`,
    'error: timed out waiting for the condition on configmaps/page1'].join('\n')), [
    `W12${glog} reflector.go:561] watchtools: failed to list configmaps`,
    'error: timed out waiting for the condition on configmaps/page1'].join('\n'));
});

test('rows whose order is a matter of luck: sorted, each once', () => {
  const rows = ['LAST SEEN   TYPE     REASON', '3s          Normal   Pulled', '4s          Normal   Created',
    '5s          Normal   Pulled'];
  assert.is(steady(rows.join('\n'), true),
    'LAST SEEN   TYPE     REASON\n1s          Normal   Created\n1s          Normal   Pulled');
});

test.run();
