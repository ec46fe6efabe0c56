import type { CloudHsmCluster } from '../../../protocol/aws/cloudhsm.js';
import type { ClusterSteps } from '../../../protocol/keyspan/cluster-steps.js';
import { defineAction, waitFor } from './actions.js';
import { ApiError, call } from './api.js';
import type { Place } from './callers.js';
import { frame, installation } from './live.js';
import { sh } from './shell-words.js';

/** The commands are those of the CloudHSM User Guide. */
export function awsCommand({ account, region }: Place, words: string): string {
  const isOwn = account === installation.value?.account;
  const program = isOwn ? 'aws' : sh`keyspan aws --as ${`arn:aws:iam::${account}:root`}`;
  return `${program} cloudhsmv2 ${words} --region ${region}`;
}

export const callCloudHsm = (place: Place, words: string, action: string, params: object) =>
  defineAction(awsCommand(place, words), 'CloudHsmCall', {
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
