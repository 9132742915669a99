// Something that this host lacks, with its fix. `shoal doctor` prints the two apart, and errors and logs as one line.

export interface Defect {
  readonly problem: string;
  readonly fix: string;
}

export const defectText = ({ problem, fix }: Defect): string => `${problem}; ${fix}`;
