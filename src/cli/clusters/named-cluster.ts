import { KeyspanError } from '../../core/errors.js';
import type { ClusterOptions } from '../../terminal/global-options.js';

/** The options of a command that takes its cluster either as an argument or as `--cluster`. */
export interface NamedClusterOptions extends ClusterOptions {
  readonly id?: string | undefined;
}

/** @throws KeyspanError KeyspanUsage if the argument and the option differ */
export function findNamedCluster({ id, cluster }: NamedClusterOptions): string | undefined {
  if (id !== undefined && cluster !== undefined && id !== cluster) {
    throw new KeyspanError('KeyspanUsage', '--cluster names another cluster.');
  }
  return id ?? cluster;
}
