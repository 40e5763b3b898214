// Operations on a fabric that spans processes. The coordinator, the thread that sets up and evaluates runs, calls them.

package import Platform

/// A request to end a run, which any thread may make.
package protocol SharedStop: Sendable {
    var isRequested: Bool { get }
    func request()
}

extension Fabric {
    /// Forwards a stop request from any process to all others while the fabric runs. Call this before the run.
    package func share(_ stop: any SharedStop) { processState?.stop.withLock { $0 = stop } }

    /// The ranks that this process runs.
    package var localRanks: Range<Int> { processState?.ranks ?? 0..<count }

    /// Lets ranks of other processes update a window with `Window.send`. Call this before the run.
    package func setRule(_ rule: any WindowRule, of name: WindowName, on owner: Int) throws(InputError) {
        let window = windowMemory(name, on: owner)
        window.rule = (rule, try Vector(count: window.vector.count))
    }

    /// Adds the windows of this process to a message. Call this while all processes pause, or after the run.
    package func addWindows(to message: inout ControlMessage) {
        for window in openedWindows where localRanks.contains(window.owner) {
            window.withLock {
                message.add(window.version)
                message.add(all: window.vector.elements)
            }
        }
    }

    /// Reads the windows of the ranks `owners` from a message that `addWindows` has filled in their process. Afterwards
    /// `vector(of:on:)` and the version in `state(of:on:)` are up to date.
    package func takeWindows(of owners: Range<Int>, from message: inout ControlMessage) {
        for window in openedWindows where owners.contains(window.owner) {
            window.withLock {
                window.mirror(version: message.take(), isClosed: false)
                _ = unsafe window.vector.floats.update(fromContentsOf: message.takeAll(Float.self))
            }
        }
    }
}

/// Attaches a fabric to the process link for as long as this object lives.
final class ServedRun {
    private let fabric: Fabric
    private let group: ProcessGroup

    /// Nil if the fabric has only one process. All processes must begin the same runs, in the same order.
    init?(_ fabric: Fabric) {
        guard let processState = fabric.processState else { return nil }
        self.fabric = fabric
        group = processState.layout.group
        group.driver.withLock { $0.attach(fabric, processState: processState) }
        group.driver.wakeService()
    }

    /// Waits until the ranks of all processes have ended, or the run has failed. Until then, other ranks may still need
    /// the windows of this process.
    func awaitOthers() {
        group.driver.wait(on: group.bell, stall: { stallWarning }, until: { $0.bridge?.isFinished ?? true })
    }

    /// The warning for a long wait in `awaitOthers`; nil if there is nothing to warn of.
    private var stallWarning: String? {
        if group.isIdle { return nil }
        let runningRank = (0..<fabric.count).first { !fabric.failure.signals.hasLeft($0) }
        return runningRank.map { "process \(group.process) still waits for rank \($0) to end" }
    }

    deinit {
        // Cancels whatever is left of the run. The rank is -1, because no rank has failed.
        fabric.failure.note(rank: -1, FabricError.cancelled)
        awaitOthers()
        group.driver.withLock { $0.detach() }
    }
}
