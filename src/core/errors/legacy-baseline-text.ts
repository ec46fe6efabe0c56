// Wording that released versions have saved in baselines. It must never change, even if today's
// messages do.

/** The `reason` of a drill's row whose server exited. A saved row has no other sign of that. */
export const isReleasedServerExit = (reason: unknown): boolean => reason === 'The server exited.';
