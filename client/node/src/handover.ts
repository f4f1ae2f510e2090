/** Tracks whether the application has received the result of Follower.next().
 *
 * A promise cannot be cancelled. When next() loses a Promise.race(), the call still consumes the next change, and the
 * race discards that change. This module detects the loss, so that the change can be delivered again.
 *
 * Promise.race() calls then() on the promise, whereas `await` and `for await` do not call then() on a native promise.
 * Once then() has been called, the result counts as received only when one of its properties is read. If next() wins
 * the race, JavaScript reads the result's `then` property to check whether the result is itself a promise. If next()
 * loses, no property is read. */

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

  /** Calls `onResult` with a copy of the result. Reading a property of the copy marks the result as received. */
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
