import { KeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';

/** The CloudHSM API's error for a request that is well-formed but cannot be carried out. */
export const refused = (message: string, cause?: unknown): KeyspanError =>
  new KeyspanError('CloudHsmInvalidRequestException', message, { cause });

export const wrongState = ({ id }: { id: ClusterId }, state: string): KeyspanError =>
  refused(`Cluster '${id}' is in state ${state}.`);

export const unknownCluster = (id: string, region: string): KeyspanError =>
  new KeyspanError(
    'CloudHsmResourceNotFoundException',
    `Cluster '${id}' does not exist in ${region}.`,
  );

export const unknownSubnet = (id: string): KeyspanError =>
  new KeyspanError('CloudHsmResourceNotFoundException', `The subnet ID '${id}' does not exist`);
