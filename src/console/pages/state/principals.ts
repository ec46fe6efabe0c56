import { installation } from './live.js';
import { useQuery } from './query.js';

/** Returns suggestions for a field that takes a principal: the root, users and roles. */
export function usePrincipals(account = installation.value?.account): readonly string[] {
  return (
    useQuery('PrincipalList', account === undefined ? undefined : { account }).data?.principals ??
    []
  );
}
