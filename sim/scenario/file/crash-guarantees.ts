// What a user can require of a search for crash states. The command line loads this without the schema.

/** Of a step that a crash interrupts. */
export const crashGuarantees = ['atomicity', 'durability'] as const;

/** What a pass must have covered: the minimum, one state of every kind, or all states. */
export const coverages = ['minimum', 'kinds', 'all'] as const;
export type Coverage = (typeof coverages)[number];
