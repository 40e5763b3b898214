// Ends the process with a clear message if a mapped file is truncated while it is read.
//
// Reading beyond the new end of the file raises SIGBUS. The signal handler runs on the thread that reads, and calls
// only functions that are safe in signal handlers.

internal import Glibc
internal import Platform
internal import Synchronization

/// As long as this exists, reading beyond the end of the mapped file ends the process with code 2 and one line on
/// standard error.
///
/// Any other SIGBUS goes to the previous handler. At most 64 mappings are guarded at a time; further ones are not.
package struct MappingGuard: ~Copyable {
    /// Whether this thread maps data files. Inside a host program it reads them instead, because the guard installs a
    /// signal handler and can end the process.
    package static let allowsMapping = TaskLocal(wrappedValue: true)

    private let slot: Int?

    /// Guards the bytes of a mapping, which must not be read after the guard is gone. `name` is the name of the file in
    /// the error.
    package init(_ mapping: UnsafeRawBufferPointer, name: String) {
        let found = "a file that was truncated while it was read"
        let error = InputError(at: name, found: found, expected: TextFile.untouched)
        slot = unsafe Guards.all.enter(mapping, message: Array("error: \(error)\n".utf8))
    }

    deinit {
        if let slot { Guards.all.leave(slot) }
    }
}

/// The guarded mappings of this process.
@safe private final class Guards: Sendable {
    static let all = Guards()

    /// A guarded mapping. The fields are atomics because the handler reads them and may not take a lock. If `begin` is
    /// 0, the slot is free.
    @safe struct Slot: ~Copyable {
        let begin = Atomic<UInt>(0)
        let end = Atomic<UInt>(0)
        /// The address of the error message.
        let message = Atomic<UInt>(0)
        let messageBytes = Atomic<Int>(0)
    }

    static let slotCount = 64
    // The slots are never freed, because the signal handler may run at any time. Sharing the pointer is safe: it is
    // constant after init, and the slots hold atomics.
    private nonisolated(unsafe) let slots: UnsafeMutablePointer<Slot>
    /// The action for SIGBUS before this handler was installed. `sigaction` stores it here, and the handler restores it
    /// for a SIGBUS outside the guarded mappings.
    private nonisolated(unsafe) let previous: UnsafeMutablePointer<sigaction>
    /// The number of slots in use. The lock is held while slots are taken or returned.
    private let inUse = Locked(0)

    private init() {
        unsafe slots = .allocate(capacity: Self.slotCount)
        for k in 0..<Self.slotCount { unsafe (slots + k).initialize(to: Slot()) }
        unsafe previous = .allocate(capacity: 1)
        unsafe previous.initialize(to: sigaction())
    }

    /// Guards a mapping, and returns its slot; nil if it has no address or all slots are taken.
    func enter(_ mapping: UnsafeRawBufferPointer, message: [UInt8]) -> Int? {
        guard let base = mapping.baseAddress else { return nil }
        return inUse.withLock { inUse in
            // Relaxed, here and below: the lock orders all accesses except those of the handler.
            guard let k = (0..<Self.slotCount).first(where: { unsafe slots[$0].begin.load(ordering: .relaxed) == 0 })
            else { return nil }
            let text = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: message.count)
            _ = unsafe text.initialize(from: message)
            unsafe slots[k].message.store(UInt(bitPattern: text.baseAddress), ordering: .relaxed)
            unsafe slots[k].messageBytes.store(message.count, ordering: .relaxed)
            unsafe slots[k].end.store(UInt(bitPattern: base) + UInt(mapping.count), ordering: .relaxed)
            // Publishes the rest of the slot: pairs with the acquiring load in `handleFault`.
            unsafe slots[k].begin.store(UInt(bitPattern: base), ordering: .releasing)
            if inUse == 0 { install() }
            inUse += 1
            return k
        }
    }

    func leave(_ k: Int) {
        inUse.withLock { inUse in
            // Relaxed ordering suffices: no thread reads the mapping any more, so no handler looks for it.
            unsafe slots[k].begin.store(0, ordering: .relaxed)
            unsafe UnsafeMutablePointer<UInt8>(bitPattern: slots[k].message.load(ordering: .relaxed))?.deallocate()
            inUse -= 1
            if inUse == 0 { unsafe sigaction(SIGBUS, previous, nil) }
        }
    }

    private func install() {
        var action = sigaction()
        unsafe action.__sigaction_handler.sa_sigaction = { _, info, _ in
            unsafe Guards.all.handleFault(at: UInt(bitPattern: info!.pointee._sifields._sigfault.si_addr))
        }
        action.sa_flags = Int32(SA_SIGINFO)
        unsafe sigaction(SIGBUS, &action, previous)
    }

    /// Called by the handler. If the address is in a guarded mapping, ends the process. Otherwise restores the previous
    /// action, and the access faults again.
    private func handleFault(at address: UInt) {
        for k in 0..<Self.slotCount {
            // The acquire pairs with the releasing store in `enter`, and makes the slot's other fields visible.
            let begin = unsafe slots[k].begin.load(ordering: .acquiring)
            // Relaxed ordering suffices: the acquiring load of `begin` has already ordered this load.
            if unsafe begin == 0 || address < begin || address >= slots[k].end.load(ordering: .relaxed) { continue }
            let message = unsafe UnsafeRawPointer(bitPattern: slots[k].message.load(ordering: .relaxed))
            _ = unsafe write(STDERR_FILENO, message, slots[k].messageBytes.load(ordering: .relaxed))
            _exit(2)
        }
        unsafe sigaction(SIGBUS, previous, nil)
    }
}
