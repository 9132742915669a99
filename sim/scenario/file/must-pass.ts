// When the suite that `exitCodeFrom` names has to pass. The command's flags need this without the rest of a scenario.

export const mustPassChoices = ['after-faults', 'under-faults', 'twice'] as const;
export type MustPass = (typeof mustPassChoices)[number];
