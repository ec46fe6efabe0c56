import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

type Direction = 'requests' | 'answers';

/** A TCP proxy to a port on loopback that can hold back traffic, as a partition does. */
export class FaultyLink implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #held = new Map<Direction, (() => void)[]>();

  private constructor(target: number) {
    this.#server = createServer((client) => {
      const server = connect(target, '127.0.0.1');
      this.#forward('requests', client, server);
      this.#forward('answers', server, client);
    });
  }

  static async open(target: number): Promise<FaultyLink> {
    const link = new FaultyLink(target);
    await once(link.#server.listen(0, '127.0.0.1'), 'listening');
    return link;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  hold(...directions: readonly Direction[]): void {
    for (const direction of directions) this.#held.set(direction, []);
  }

  /** Delivers everything that was held back. */
  heal(): void {
    const held = [...this.#held.values()].flat();
    this.#held.clear();
    for (const deliver of held) deliver();
  }

  /** Ends all connections, and drops what was held back. New connections work. */
  reset(): void {
    this.#held.clear();
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(direction: Direction, from: Socket, to: Socket): void {
    const pass = (deliver: () => void): void =>
      void (this.#held.get(direction)?.push(deliver) ?? deliver());
    this.#sockets.add(from.setNoDelay());
    from.on('data', (chunk) => pass(() => to.write(chunk)));
    from.on('error', () => undefined);
    from.on('close', () => {
      this.#sockets.delete(from);
      pass(() => to.destroySoon());
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.reset();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
