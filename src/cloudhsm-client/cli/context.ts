import { KeyspanError } from '../../core/errors.js';
import type { Session } from './session.js';
import type { Terminal } from '../../terminal/terminal.js';

/** The context of a command. */
export interface Context {
  readonly session: Session;
  readonly terminal: Pick<Terminal, 'secret' | 'question'>;
}

export interface ClusterOptions {
  readonly clusterId?: string;
}

/** Creates a usage error. */
export const usageError = (message: string): KeyspanError =>
  new KeyspanError('KeyspanUsage', message);
