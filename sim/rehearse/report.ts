// What a rehearsal reports. It is defined in sdk/, because the dashboard reads it too.

export * from '../../sdk/rehearsal.ts';
