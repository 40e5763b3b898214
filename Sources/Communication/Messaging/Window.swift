internal import Platform
internal import SwitchModel

/// The name of a window. Several owners may each have a window of the same name.
public struct WindowName: Hashable, Sendable {
    let text: String

    /// Creates a name from any text. Names with equal texts are equal.
    public init(_ text: String) { self.text = text }

    /// The parameters x of the rank that owns the window.
    public static let parameters = WindowName("parameters")

    /// Chunk `index` of an x that is spread over several windows. Chunk 0 is `parameters`.
    public static func parameters(chunk index: Int) -> WindowName {
        index == 0 ? .parameters : WindowName("parameters \(index)")
    }
}

/// One rank's access to a window. A window is a vector x of float32 in its owner's memory. Other ranks read (pull) and
/// update (push) it without help from the owner's program. Its version is the number of updates so far.
///
/// Window operations are atomic. With a simulated network (the wall or the virtual clock), a pull reads at the
/// beginning of its transfer, and a push is applied at the end of its transfer. The request for a pull takes no time,
/// and neither do an owner's operations on its own window.
///
/// Without one (the native clock), `pull` and `push` each queue for a fair lock. With very quick gradients, all workers
/// then pull before any pushes, and worker r always has staleness r. To avoid this, copy the model during `push`.
public struct Window {
    let memory: WindowMemory
    let communicator: Communicator

    /// The rank that owns the window.
    public var owner: Int { memory.owner }
    /// The number of floats, d.
    public var count: Int { memory.vector.count }
    /// The server state that is stored with x: see `Fabric.openWindow`. Use it only inside a `read` or `apply` closure,
    /// where no other operation on the window can run.
    public var serverState: Vector { memory.serverState }

    /// The number of updates so far, read without the lock. It may already be outdated. Only for the native clock in
    /// one process.
    package var recentVersion: UInt64 { memory.version }

    /// Whether a pull that waits for `condition` could read now. Call this only inside the `apply` closure of a push,
    /// and only in shared memory. The condition sees the state from before that push.
    package func allowsRead(when condition: (WindowState) -> Bool) -> Bool {
        guard condition(memory.state) else { return false }
        // The condition may hold only because other ranks have stopped. This rank must then stop too.
        communicator.noteLeavers()
        return true
    }

    /// Copies the window's floats in `chunk` to the same indices of `target`. Default: all floats. Returns the number
    /// of updates that the window had at that moment.
    ///
    /// If there is a `condition`, the pull waits until it holds, and reads while it still holds. The condition is
    /// checked after each update and whenever a rank ends. Other ranks can pause while this one waits. Throws once no
    /// rank is left that could make the condition true.
    ///
    /// With `beforePorts`, x is read at the time of the request, and not when the modelled ports become free.
    @discardableResult
    public func pull(
        into target: Vector, chunk: Range<Int>? = nil, beforePorts: Bool = false,
        when condition: ((WindowState) -> Bool)? = nil
    ) throws(FabricError) -> UInt64 {
        let range = chunk ?? 0..<count
        precondition(target.count == count, "a window of \(count) floats pulled into \(target.count)")
        let byteCount = 4 * range.count
        return try communicator.pull(memory, byteCount: byteCount, beforePorts: beforePorts, when: condition) { x in
            target.copy(range, from: x)
        }
    }

    /// Fetches the floats at `coordinates` into `values`, which must have the same count. Otherwise like
    /// `pull(into:chunk:beforePorts:when:)`.
    @discardableResult
    public func pull(
        coordinates: [UInt32], into values: inout [Float], when condition: ((WindowState) -> Bool)? = nil
    ) throws(FabricError) -> UInt64 {
        precondition(values.count == coordinates.count, "\(coordinates.count) coordinates into \(values.count) values")
        return try pull(floats: coordinates.count, when: condition) { x in
            for (i, coordinate) in coordinates.enumerated() { values[i] = x[Int(coordinate)] }
        }
    }

    /// Calls `read` with the window's vector, and charges a transfer of `floats` floats. Otherwise like
    /// `pull(into:chunk:beforePorts:when:)`.
    @discardableResult
    public func pull(
        floats: Int, when condition: ((WindowState) -> Bool)? = nil, _ read: (_ x: Vector) -> Void
    ) throws(FabricError) -> UInt64 {
        try communicator.pull(memory, byteCount: 4 * floats, beforePorts: false, when: condition, read)
    }

    package func pull(
        floats: Int, beforePorts: Bool, when condition: ((WindowState) -> Bool)?, _ read: (_ x: Vector) -> Void
    ) throws(FabricError) -> UInt64 {
        try communicator.pull(memory, byteCount: 4 * floats, beforePorts: beforePorts, when: condition, read)
    }

    /// Sends `payload` to the window, where `apply` merges it into x. Returns how many updates came before this one.
    @discardableResult
    public func push(
        _ payload: Vector, _ apply: (_ x: Vector, _ payload: Vector) -> Void
    ) throws(FabricError) -> UInt64 {
        try push(byteCount: 4 * payload.count) { x, _ in apply(x, payload) }
    }

    /// Like `push(_:_:)`, but `apply` also gets t, the number of updates before this one.
    @discardableResult
    public func push(
        _ payload: Vector, _ apply: (_ x: Vector, _ payload: Vector, _ t: UInt64) -> Void
    ) throws(FabricError) -> UInt64 {
        try push(byteCount: 4 * payload.count) { x, t in apply(x, payload, t) }
    }

    /// Sends `byteCount` bytes, which `apply` merges into x; otherwise like `push(_:_:)`.
    @discardableResult
    public func push(byteCount: Int, _ apply: (_ x: Vector) -> Void) throws(FabricError) -> UInt64 {
        try push(byteCount: byteCount) { x, _ in apply(x) }
    }

    /// Like `push(byteCount:_:)`, but `apply` also gets t, the number of updates before this one.
    @discardableResult
    public func push(byteCount: Int, _ apply: (_ x: Vector, _ t: UInt64) -> Void) throws(FabricError) -> UInt64 {
        try communicator.push(memory, byteCount: byteCount) { x, t in
            apply(x, t)
            return true
        }.t
    }

    /// Sends `payload` to the window, where `apply` may update x with it. Returns t, the number of updates before this
    /// call, and whether `apply` returned true.
    ///
    /// `apply` returns false if it has not updated x, for example because it only added the payload to `serverState`.
    /// The call then does not count as an update. Unlike `Communicator.post`, this waits until `apply` has run.
    public func post(
        _ payload: Vector, _ apply: (_ x: Vector, _ payload: Vector, _ t: UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) {
        try post(byteCount: 4 * payload.count) { x, t in apply(x, payload, t) }
    }

    /// Sends `byteCount` bytes; otherwise like `post(_:_:)`.
    public func post(
        byteCount: Int, _ apply: (_ x: Vector, _ t: UInt64) -> Bool
    ) throws(FabricError) -> (t: UInt64, isUpdate: Bool) {
        try communicator.push(memory, byteCount: byteCount, apply)
    }

    /// Sets this window and `own`, which this rank owns, to their mean. Both vectors travel at the same time, and the
    /// mean is taken when they have arrived. It counts as one update of each window. Returns how many updates this
    /// window had before.
    @discardableResult
    public func average(with own: Window) throws(FabricError) -> UInt64 {
        precondition(own.owner == communicator.rank, "rank \(communicator.rank) averages a window of rank \(own.owner)")
        precondition(own.owner != owner, "rank \(owner) averages with itself")
        precondition(own.count == count, "\(own.count) floats averaged with \(count)")
        var version = UInt64(0)
        var isClosed = false
        try communicator.exchange(memory, with: own.memory, byteCount: 4 * count) {
            version = memory.version
            isClosed = memory.isClosed || own.memory.isClosed
            if isClosed { return }
            memory.vector.average(with: own.memory.vector)
            memory.advanceVersion(updatedBy: communicator.rank)
            own.memory.advanceVersion(updatedBy: communicator.rank)
        }
        if isClosed { throw .windowClosed }
        return version
    }
}

extension Window {
    /// The arrival of a posted push.
    public struct Arrival: Sendable {
        /// The number of updates that the window had before this one.
        public let version: UInt64
        /// The time of arrival, on the clock of `Communicator.now`.
        public let seconds: Double
    }
}

extension Communicator {
    /// Begins to fetch `windows` in one message. All of them must have the same owner. Call `awaitPulled` before you
    /// use the data that `read` has copied.
    ///
    /// Returns as soon as this rank could receive another message. So if a rank pulls from several owners, their
    /// messages arrive back to back.
    ///
    /// Calls `read` for each window at the beginning of the transfer, with its index in the list, its vector and its
    /// version. The native clock reads the windows immediately, one after the other.
    public func beginPull(
        _ windows: [Window], _ read: (_ index: Int, _ x: Vector, _ version: UInt64) -> Void
    ) throws(FabricError) {
        try beginPull(WindowStream(windows), read)
    }

    /// Like `beginPull` with a list of windows, but allocates nothing. In shared memory, a rank that reads only some
    /// floats can pass their `byteCount` for its traffic.
    package func beginPull(
        _ stream: WindowStream, byteCount: Int? = nil, _ read: (_ index: Int, _ x: Vector, _ version: UInt64) -> Void
    ) throws(FabricError) {
        if stream.owner != rank { countPulled(byteCount ?? stream.byteCount) }
        try call { () throws(FabricError) in
            try transport.beginPull(stream) { index in
                noteRead()
                let window = stream.windows[index]
                note(version: window.version, of: window)
                read(index, window.vector, window.version)
            }
        }
    }

    /// Waits until everything that `beginPull` fetches has arrived.
    public func awaitPulled() throws(FabricError) {
        try call { () throws(FabricError) in try transport.awaitPulled() }
    }

    /// Sends one message that updates all `windows`, and returns at once. The windows must have the same owner. The
    /// message has as many floats as the windows together. `apply` is called for each window, in order, when its part
    /// of the message arrives.
    ///
    /// `apply` gets the window's index in the list. It runs under the window's lock, possibly on another rank's thread.
    /// So it may only use the window itself, and data that belongs to this window and this rank. It is not called if
    /// the run ends first, or if the window is closed.
    ///
    /// On the native clock, the push is applied during `awaitPosted`. Posted pushes go unnoticed by a rank that waits
    /// for a condition in `Window.pull`.
    public func post(
        _ windows: [Window], _ apply: @escaping (_ index: Int, _ x: Vector, _ arrival: Window.Arrival) -> Void
    ) throws(FabricError) {
        try post(preparePush(to: WindowStream(windows), apply))
    }

    /// Returns a message that this rank can `post` again and again. `apply` is as in `post(_:_:)`.
    package func preparePush(
        to stream: WindowStream, _ apply: @escaping (_ index: Int, _ x: Vector, _ arrival: Window.Arrival) -> Void
    ) -> StreamPush {
        let mayUseCommunicator = transport.appliesPostedInTurn
        return StreamPush(stream: stream) { [self] index, seconds in
            let window = stream.windows[index]
            let version = window.version
            if window.isClosed {
                if mayUseCommunicator { note(version: version, of: window) }
                return
            }
            window.advanceVersion(updatedBy: rank)
            // Records the version before `apply`, because `apply` may pause the run. The wall clock skips this step:
            // there, another rank's thread may run this closure, and that thread must not use this communicator.
            if mayUseCommunicator { note(version: version + 1, of: window) }
            apply(index, window.vector, Window.Arrival(version: version, seconds: seconds))
        }
    }

    /// Like `post(_:_:)`, but allocates nothing on the native and the wall clock. `byteCount` is as in `beginPull`.
    package func post(_ push: StreamPush, byteCount: Int? = nil) throws(FabricError) {
        if push.stream.owner != rank { countPushed(byteCount ?? push.stream.byteCount) }
        try call { () throws(FabricError) in try transport.post(push.stream, push.apply) }
    }

    /// Waits until at most `count` of this rank's posted messages are in flight. The oldest arrives first.
    public func awaitPosted(atMost count: Int) throws(FabricError) {
        enter(.transfer)
        try call { () throws(FabricError) in try transport.awaitPosted(atMost: count) }
    }
}

/// Windows of one owner that travel in one message.
package struct WindowStream {
    let windows: [WindowMemory]
    let owner: Int
    let byteCount: Int

    package init(_ windows: [Window]) {
        self.windows = windows.map(\.memory)
        owner = windows[0].owner
        precondition(windows.allSatisfy { [owner] in $0.owner == owner }, "one message to several owners")
        byteCount = windows.reduce(0) { $0 + 4 * $1.count }
    }

    /// The fraction of the message that has arrived once the part for the window at `index` is complete.
    func share(until index: Int) -> Double {
        guard byteCount > 0 else { return 1 }
        let arrivedBytes = windows[...index].reduce(0) { $0 + 4 * $1.vector.count }
        return Double(arrivedBytes) / Double(byteCount)
    }
}

/// A message that updates the windows of a stream. `apply` gets a window's index and its part's time of arrival.
package struct StreamPush {
    let stream: WindowStream
    let apply: (_ index: Int, _ seconds: Double) -> Void
}

/// A push in flight from `rank` to a window, which arrives at the time `seconds`.
struct PostedPush {
    let seconds: Double
    let rank: Int
    /// The window's index in its stream.
    let place: Int
    let apply: (_ place: Int, _ seconds: Double) -> Void

    /// The order in which pushes to one window are merged.
    static func < (a: PostedPush, b: PostedPush) -> Bool { (a.seconds, a.rank) < (b.seconds, b.rank) }
}
