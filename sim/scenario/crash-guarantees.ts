// What a user can require of a step that a crash interrupts. The command line loads this without the schema.

export const crashGuarantees = ['atomicity', 'durability'] as const;
