// The conditions that can be evaluated, but do not do what their author means.
import { parseAddressRange, parseIpAddress } from '../../core/text/addresses.js';
import type { Condition } from './condition.js';

/** Says why a condition's result does not follow from its values, without quoting any of them. */
export function describeFlaw({ lacksSetOperator, malformedArns }: Condition): string | undefined {
  if (lacksSetOperator) {
    return 'this key is multivalued, so the operator needs ForAnyValue or ForAllValues';
  }
  return malformedArns?.length
    ? 'a value in the policy lacks the six parts of an ARN, which stops an Allow and meets a Deny'
    : undefined;
}

/** @returns what the condition's values must look like, if IAM would not save them */
export function findFormatForIam(condition: Condition): string | undefined {
  const { operator, values, malformedArns } = condition;
  // no recording shows what IAM does with a bare wildcard
  if (malformedArns?.some((value) => value !== '*')) {
    return 'an ARN with all six parts, such as arn:aws:iam::*:role/*';
  }
  if (operator.includes('IpAddress') && values.some(hasIpv6HostBits)) {
    return 'an IPv6 block that has only zeros after its prefix';
  }
  return undefined;
}

function hasIpv6HostBits(value: string): boolean {
  const range = parseAddressRange(value);
  if (range?.family !== 'ipv6') return false;
  const address = BigInt(`0x${parseIpAddress(range.address).toString('hex')}`);
  return BigInt.asUintN(128 - range.bits, address) !== 0n;
}
