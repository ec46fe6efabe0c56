import { defineAction } from './actions.js';
import { callerAt, type Place } from './callers.js';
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
