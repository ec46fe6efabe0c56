import { pino, type Logger } from 'pino';

/** A log that writes nothing. */
export const silentLog = (): Logger => pino({ level: 'silent' });
