// Why a run of differential rehearsals fails.

/** A case applies no fix if one of them needs new nodes, so a few cases may have none. */
const fixableCasesMin = 10;

export function failuresOf(totals: Record<string, number>, cases: readonly { takesFixes?: boolean }[]): string[] {
  const expectsFixes = cases.filter(({ takesFixes }) => takesFixes).length >= fixableCasesMin;
  return [
    totals.falseSurvives > 0 && 'a false "survives"',
    totals.harmfulFixes > 0 && 'a fix did harm',
    expectsFixes && totals.fixes === 0 && 'no fix was applied, so none was tested',
    totals.falseAlarms > totals.cases / 20 && 'false alarms in over 5 % of the cases',
    totals.wrongTimes > 0 && 'an outage time is off by over 10 %',
  ].filter((failure) => failure !== false);
}
