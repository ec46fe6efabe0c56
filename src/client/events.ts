/** The client's own events, with the arguments of their listeners. */
export interface ConnectionEvents {
  /** The connection to an ENI was lost. The client reconnects by itself. */
  disconnect: [lost: { readonly endpoint: string; readonly reason: Error }];
  /** The client is connected again, possibly to another ENI. */
  reconnect: [regained: { readonly endpoint: string }];
}

/** The data of each event that `subscribe` delivers. */
export interface ClusterEvents {
  /** `state` is `REMOVED`, or one of the states that `keyspan status` shows */
  readonly hsm: { readonly id: string; readonly state: string };
  /** `state` is `READY`, `DEGRADED` or `UNAVAILABLE` */
  readonly cluster: {
    readonly id: string;
    readonly state: string;
    readonly hsms: number;
    readonly activeHsms: number;
  };
  /** the URLs of all ENIs */
  readonly endpoints: { readonly Endpoints: readonly string[] };
}

type Fields = Readonly<Record<string, unknown>>;

/** The data of the events with these names. A newer daemon may add fields. */
export type EventData<Name extends string> = Name extends keyof ClusterEvents
  ? Fields & ClusterEvents[Name]
  : Fields;
