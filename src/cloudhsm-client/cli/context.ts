import { KeyspanError } from '../../core/errors.js';
import type { CliSession } from './session.js';
import type { Terminal } from '../../terminal/terminal.js';

/** The context of a command. */
export interface Context {
  readonly session: CliSession;
  readonly terminal: Pick<Terminal, 'secret' | 'question'>;
}

export interface ClusterOptions {
  readonly clusterId?: string;
}

/** Creates a usage error. */
export const usageError = (message: string): KeyspanError =>
  new KeyspanError('KeyspanUsage', message);
