/** Tells whether the application has received the result of Follower.next().
 *
 * A promise cannot be cancelled. When next() loses a Promise.race(), it still takes the next change, and the race discards
 * it. Promise.race() subscribes by calling then(), which `await` and `for await` do not do for a native promise. So a
 * result that was requested through then() counts as received only when one of its properties has been read. */

/** One result, which may be offered several times. */
export class Handover<T> {
  /** True from a call of then() until the result is read. */
  isUnread = false;
  wasRead = false;

  constructor(private readonly result: IteratorResult<T, undefined> | Promise<IteratorResult<T, undefined>>) {}

  offer(): Promise<IteratorResult<T, undefined>> {
    const offer = new Offer<T>((resolve) => resolve(this.result));
    offer.handover = this;
    this.isUnread = false;
    return offer;
  }

  /** A copy of the result that notes when it is read. */
  watch(result: IteratorResult<T, undefined>): IteratorResult<T, undefined> {
    const read = (): IteratorResult<T, undefined> => {
      this.isUnread = false;
      this.wasRead = true;
      return result;
    };
    return { get value() { return read().value; }, get done() { return read().done; } } as IteratorResult<T, undefined>;
  }
}

class Offer<T> extends Promise<IteratorResult<T, undefined>> {
  declare handover: Handover<T>;

  override then<A, B>(onResult?: ((result: IteratorResult<T, undefined>) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<A | B> {
    const { handover } = this;
    handover.isUnread = !handover.wasRead;
    return super.then((result) => (onResult ? onResult(handover.watch(result)) : (handover.watch(result) as A)), onError);
  }
}

// `await` takes a promise for a native one if this is its constructor.
Offer.prototype.constructor = Promise;
