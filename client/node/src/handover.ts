/** Tells whether the application has received the result of Follower.next().
 *
 * A promise cannot be cancelled. When next() loses a Promise.race(), it still takes the next change, and the race discards
 * it. Promise.race() subscribes by calling then(), which `await` and `for await` do not do for a native promise. So a
 * result that was requested through then() counts as received only when one of its properties has been read. A race that
 * accepts the result reads its property `then`, as the language requires; a race that is already settled does not. */

/** The result of one next() call. If it was requested with then() but not read, the next call returns it again. */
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

  /** Calls `onResult` with a copy of the result that notes when it is read. */
  pass<A>(result: IteratorResult<T, undefined>, onResult: (result: IteratorResult<T, undefined>) => A): A {
    const read = (): IteratorResult<T, undefined> => {
      this.isUnread = false;
      this.wasRead = true;
      return result;
    };
    // A callback without parameters only needs to know that there is a change, so the result counts as read.
    if (onResult.length === 0) return onResult(read());
    const copy = { get value() { return read().value; }, get done() { return read().done; } };
    Object.defineProperty(copy, "then", { get: () => void read(), configurable: true });
    try {
      return onResult(copy as IteratorResult<T, undefined>);
    } finally {
      // Stop counting reads of `then`, because the promise that then() returns may still lose a race.
      Reflect.deleteProperty(copy, "then");
    }
  }
}

class Offer<T> extends Promise<IteratorResult<T, undefined>> {
  declare handover: Handover<T>;

  override then<A, B>(onResult?: ((result: IteratorResult<T, undefined>) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<A | B> {
    const { handover } = this;
    handover.isUnread = !handover.wasRead;
    return super.then((result) => handover.pass(result, onResult ?? ((copy) => copy as A)), onError);
  }
}

// With Promise as its constructor, `await` treats an Offer as a native promise.
Offer.prototype.constructor = Promise;
