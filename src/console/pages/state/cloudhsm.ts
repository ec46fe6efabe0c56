import type { CloudHsmCluster } from '../../../protocol/aws/cloudhsm.js';
import type { ClusterSteps } from '../../../protocol/setup/cluster-steps.js';
import { defineAction, waitFor } from './actions.js';
import { ApiError, call } from './api.js';
import { callerAt, type Place } from './callers.js';
import { frame } from './live.js';
import { formatOptions } from '../../../core/text/shell-words.js';

/** `keyspan aws` reaches this installation even if the AWS CLI ignores AWS_ENDPOINT_URL. */
export function cloudHsmCommand(place: Place, words: string): string {
  const caller = formatOptions({ as: callerAt(place).as });
  return `keyspan aws${caller} cloudhsmv2 ${words} --region ${place.region}`;
}

export const callCloudHsm = (place: Place, command: string, action: string, params: object) =>
  defineAction(command, 'CloudHsmCall', {
    action,
    params,
    account: place.account,
    region: place.region,
  });

/** What the sequences of `keyspan cluster create` and `delete` need, for a button to run them. */
export function stepsAt({ account, region }: Place): ClusterSteps {
  const cloudHsm = async <Result>(action: string, params: object): Promise<Result> =>
    (await call('CloudHsmCall', { action, params, account, region })) as Result;
  return {
    cloudHsm,
    refusal: (message) => new ApiError('KeyspanRefused', message),
    waitFor,
    describeCluster: async (id) => {
      const params = { Filters: { clusterIds: [id] } };
      const found = await cloudHsm<{ Clusters: CloudHsmCluster[] }>('DescribeClusters', params);
      return found.Clusters.find(({ State }) => State !== 'DELETED');
    },
    listHsms: async (id) => frame.peek()?.clusters.find((one) => one.id === id)?.hsms ?? [],
  };
}
