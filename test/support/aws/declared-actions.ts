import { CLOUDHSM_ACTIONS } from '../../../src/aws/cloudhsm/cloudhsm.js';
import { findAccess, IAM_ACTIONS } from '../../../src/aws/iam/iam.js';
import { STS_ACTIONS } from '../../../src/aws/iam/sts.js';

/** One part of each declaration, by the action's name. */
const pick = <T, K extends keyof T>(actions: Record<string, T>, part: K): Record<string, T[K]> =>
  Object.fromEntries(Object.entries(actions).map(([name, action]) => [name, action[part]]));

export const CLOUDHSM_REQUESTS = pick(CLOUDHSM_ACTIONS, 'request');
export const CLOUDHSM_RESPONSES = pick(CLOUDHSM_ACTIONS, 'response');
export const CLOUDHSM_ACCESS = pick(CLOUDHSM_ACTIONS, 'access');
export const IAM_REQUESTS = pick(IAM_ACTIONS, 'request');
export const IAM_ACCESS = { ...pick(IAM_ACTIONS, 'access'), PassRole: findAccess('PassRole') };
export const STS_REQUESTS = pick(STS_ACTIONS, 'request');
