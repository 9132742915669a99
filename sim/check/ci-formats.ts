// A check's report for CI systems: SARIF 2.1.0 and JUnit XML.

import { existsSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import type { Place } from '../scenario/file/manifests.ts';
import { junitSuite } from '../scenario/output/junit.ts';
import type { TestCase } from '../scenario/output/junit.ts';
import { nameOf, rules } from './findings.ts';
import type { CheckFinding, CheckReport } from './findings.ts';
import { detailsOf, sentenceOf } from './output.ts';

/** `chart` is the folder of the Helm chart whose templates the manifests name. */
export function checkSarif({ findings, notChecked, assumptions, platform }: CheckReport, chart?: string): string {
  const notification = (level: string, text: string): object => ({ level, message: { text } });
  const run = {
    tool: {
      driver: {
        name: 'shoal check',
        rules: Object.entries(rules).map(([id, text]) => ({ id, shortDescription: { text } })),
      },
    },
    invocations: [
      {
        executionSuccessful: notChecked.every(({ waiver }) => waiver !== undefined),
        toolExecutionNotifications: [
          ...notChecked.map(({ message }) => notification('warning', `Not checked: ${message}`)),
          ...assumptions.map((text) => notification('note', `Assumed: ${text}`)),
        ],
      },
    ],
    properties: { platform },
    // Leave out waived findings. GitHub ignores `suppressions`, and would show a waived finding as an open alert.
    results: findings.filter(({ waiver }) => waiver === undefined).map((finding) => resultOf(finding, chart)),
  };
  return `${JSON.stringify({ $schema: 'https://json.schemastore.org/sarif-2.1.0.json', version: '2.1.0', runs: [run] }, null, 2)}\n`;
}

function resultOf(finding: CheckFinding, chart: string | undefined): object {
  const { rule, severity, object, place, isKnown } = finding;
  return {
    ruleId: rule,
    level: severity,
    // Brackets would begin a link.
    message: { text: detailsOf(finding).join('\n').replace(/[[\]]/g, '\\$&') },
    locations: [
      {
        ...(place && { physicalLocation: locationOf(place, chart) }),
        logicalLocations: [{ fullyQualifiedName: object }],
      },
    ],
    partialFingerprints: { 'finding/v1': nameOf(finding) },
    baselineState: isKnown ? 'unchanged' : 'new',
    suppressions: [],
  };
}

/** Helm begins a template's path with the chart's name, which need not be its folder. */
function locationOf({ file, line, template }: Place, chart: string | undefined): object {
  const candidates =
    template === undefined
      ? []
      : [join(chart ?? '.', template.replace(/^[^/]*/, '')), template, join('charts', template)];
  const source =
    chart === undefined ? (candidates.find(existsSync) ?? (file === undefined ? template : undefined)) : candidates[0];
  const uri = relative('.', source ?? file ?? 'stdin')
    .split(sep)
    .map(encodeURIComponent)
    .join('/');
  return { artifactLocation: { uri }, region: { startLine: source === undefined ? line : 1 } };
}

/** A case for each finding, for each thing that was not checked, and for each plan that was played. */
export function checkJunit({ findings, notChecked, plans, assumptions }: CheckReport): string {
  const serious = findings.filter(({ severity, fails }) => fails || severity !== 'note');
  const cases: TestCase[] = [
    ...serious.map((each) => ({
      name: nameOf(each),
      outcome: each.fails ? ('failure' as const) : ('skipped' as const),
      message: each.waiver
        ? `waived: ${each.waiver}`
        : `${each.isKnown ? 'already released' : each.severity}: ${sentenceOf(each)}`,
      text: detailsOf(each).join('\n'),
    })),
    ...notChecked.map(({ message, waiver }) => ({
      name: `not checked: ${message}`,
      outcome: waiver ? ('skipped' as const) : ('error' as const),
      message: waiver ? `waived: ${waiver}` : message,
    })),
    ...plans.filter(({ isPlayed }) => isPlayed).map(({ title }) => ({ name: `played ${title}` })),
  ];
  return junitSuite('shoal check', cases, assumptions.join('\n'));
}
