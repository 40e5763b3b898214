// Lets one worker apply the updates of all, for `asgd:lock=delegate`. Each worker's thread has an instance.
//
// A special path: on the flights and 32 simulated cores, it is about 5 times as fast as `SharedRowLock`.

internal import DataRows
internal import Losses
internal import Messaging
internal import Platform

/// The lock under which workers post their updates, and the model stays in the cache of the worker that serves them.
///
/// A request carries two rows, so the serving worker reads no data: the row to apply, and the worker's next row. The
/// answer has t, the number of earlier updates, and the model's weights for the next row. Features, values and weights
/// take 4 bytes each.
@safe struct DelegatedRowLock: RowLock {
    /// The start of a request. The features of both rows follow, and then the values of the first.
    @unsafe private struct Request {
        let readVersion: UInt64
        /// The worker's random state for rounding a penalty. Only the holder of the lock uses it.
        let dither: UnsafeMutablePointer<UInt64>?
        let derivative, divisor: Float
        /// The numbers of nonzeros of the two rows.
        let count, nextCount: UInt32
    }

    /// The value of t in an answer if the model takes no more updates.
    private static var closedMarker: UInt64 { .max }

    /// What the serving worker does for a request. `apply` writes the answer, an 8-byte t followed by the weights, and
    /// returns its length in bytes.
    private struct Updates: DelegatedWork {
        let server: RowServer

        @inline(__always) func tryLock() -> Bool { server.window.tryLock() }
        @inline(__always) func unlock() { server.window.unlock() }

        @inline(__always) func apply(_ bytes: UnsafeRawPointer, of rank: Int, answer: UnsafeMutableRawPointer) -> Int {
            let headerBytes = MemoryLayout<UInt64>.size
            guard let t = server.window.beginUpdate(of: rank) else {
                unsafe answer.storeBytes(of: closedMarker, as: UInt64.self)
                return headerBytes
            }
            let request = unsafe bytes.load(as: Request.self)
            let featureCount = unsafe Int(request.count) &+ Int(request.nextCount)
            let features = unsafe (bytes + MemoryLayout<Request>.stride).assumingMemoryBound(to: UInt32.self)
            let values = unsafe UnsafeRawPointer(features + featureCount).assumingMemoryBound(to: Float.self)
            let gamma = server.worker.stepSize(ofNextUpdate: t)
            let size = unsafe server.stepSize(gamma, tau: t &- request.readVersion, divisor: request.divisor)
            // View the request as a data set in which row 0 is applied and row 1 is read. Neither needs a label.
            unsafe withUnsafeTemporaryAllocation(of: Int.self, capacity: 3) { offsets in
                unsafe (offsets[0], offsets[1], offsets[2]) = unsafe (0, Int(request.count), featureCount)
                let rows = unsafe CSRRows(
                    rowOffsets: offsets.baseAddress!, indices: features, values: values, labels: values, rowCount: 2)
                let step = unsafe LinearStep(server.step, rows: rows, dither: request.dither)
                unsafe step.apply(0, derivative: request.derivative, stepSize: size)
                _ = unsafe step.read(1, into: (answer + headerBytes).assumingMemoryBound(to: Float.self)) as Int
            }
            unsafe answer.storeBytes(of: t, as: UInt64.self)
            // The weights end with the intercept.
            return unsafe headerBytes &+ 4 &* (Int(request.nextCount) &+ 1)
        }
    }

    private var turn: DelegationTurn
    private var desk: RequestDesk<Updates>

    /// The board for these `workers`, whose rows have at most `longestRow` nonzeros.
    static func board(workers: Int, longestRow: Int) throws(InputError) -> RequestBoard {
        // A request has features, next features and values. An answer has t, the weights and the intercept.
        unsafe try RequestBoard(
            threads: workers, requestBytes: MemoryLayout<Request>.stride + 3 * 4 * longestRow,
            answerBytes: 8 + 4 * (longestRow + 1))
    }

    init(_ server: RowServer, _ board: RequestBoard, longestRow: Int) {
        let workers = server.worker.workers
        turn = DelegationTurn(rank: server.rank, of: workers)
        // A worker spins this often for its answer before it takes over the serving. That should outlast one sweep
        // over all requests. A spin takes 3 to 50 ns, and a sweep at most about 10 ns for each nonzero.
        let pausesPerRequest = 32 + min(longestRow, 1_024)
        let pauses = 512 + workers * pausesPerRequest
        desk = board.desk(of: server.rank, pauses: pauses, Updates(server: server))
    }

    @inline(__always) mutating func apply(_ update: RowUpdate, waitStamp: UInt64) -> (t: UInt64, prediction: Float)? {
        write(update)
        turn.request(&desk)
        let server = desk.work.server
        server.worker.endWait(waitStamp)
        let t = unsafe desk.answer.load(as: UInt64.self)
        let weights = unsafe (desk.answer + MemoryLayout<UInt64>.size).assumingMemoryBound(to: Float.self)
        return t == Self.closedMarker ? nil : unsafe (t, server.step.prediction(update.nextRow, from: weights))
    }

    @inline(never) mutating func leave() {
        desk.leave()
        turn.serveRest(&desk)
    }

    /// Writes the request for `update` into this worker's place on the board.
    @inline(__always) private func write(_ update: RowUpdate) {
        let step = unsafe desk.work.server.step
        let rows = unsafe step.rows
        let start = unsafe rows.rowOffsets[update.row]
        let nextStart = unsafe rows.rowOffsets[update.nextRow]
        let count = unsafe rows.rowOffsets[update.row &+ 1] &- start
        let nextCount = unsafe rows.rowOffsets[update.nextRow &+ 1] &- nextStart
        let request = unsafe Request(
            readVersion: update.readVersion, dither: step.dither, derivative: update.derivative,
            divisor: desk.work.server.divisor, count: UInt32(truncatingIfNeeded: count),
            nextCount: UInt32(truncatingIfNeeded: nextCount))
        let features = unsafe desk.request + MemoryLayout<Request>.stride
        let nextFeatures = unsafe features + 4 &* count
        let values = unsafe features + 4 &* (count &+ nextCount)
        unsafe values.copyMemory(from: rows.values + start, byteCount: 4 &* count)
        unsafe nextFeatures.copyMemory(from: rows.indices + nextStart, byteCount: 4 &* nextCount)
        // The first cache line comes last, because the server may be polling it.
        unsafe features.copyMemory(from: rows.indices + start, byteCount: 4 &* count)
        unsafe desk.request.storeBytes(of: request, as: Request.self)
    }
}
