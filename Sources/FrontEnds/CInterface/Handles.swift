// Maps the handles of the C interface to objects.

import CRelaxed
import Platform
import Synchronization

/// Handles are never reused, so a closed handle or a handle of another kind never finds an object. They
/// start at a large number, so that no small integer is a valid handle.
private let lastHandle = Atomic<UInt64>(0x5E1A_0000_0000)

/// The open objects of one kind.
final class Handles<Object: Sendable>: Sendable {
    private let kind: String
    /// After a fork, the parent's objects stay in this table. They must not be destroyed, because their threads do not
    /// exist in the child. `forks` is the process's fork count when the object was added.
    private let objects = Locked<[UInt64: (object: Object, forks: UInt64)]>([:])

    init(_ kind: String) { self.kind = kind }

    func add(_ object: Object) -> UInt64 {
        // Relaxed ordering suffices, because the counter only has to give unique numbers.
        let handle = lastHandle.add(1, ordering: .relaxed).newValue
        objects.withLock { $0[handle] = (object, relaxed_fork_count()) }
        return handle
    }

    subscript(handle: UInt64) -> Object {
        get throws(CallError) {
            guard let found = objects.withLock({ $0[handle] }) else { throw closed }
            guard found.forks == relaxed_fork_count() else {
                throw CallError(RELAXED_BAD_HANDLE, "the \(kind) belongs to the process that has forked this one")
            }
            return found.object
        }
    }

    /// Closes the handle. Its object stays alive until the calls that are still using the object have returned.
    @discardableResult
    func remove(_ handle: UInt64) throws(CallError) -> Object {
        let object = try self[handle]
        guard objects.withLock({ $0.removeValue(forKey: handle) }) != nil else { throw closed }
        return object
    }

    private var closed: CallError { CallError(RELAXED_BAD_HANDLE, "the \(kind) is closed, or was never opened") }
}
