// Lets one worker apply the updates of all, for `asgd:lock=delegate`. Each worker's thread has an instance.

internal import DataRows
internal import Losses
internal import Messaging
internal import Platform

/// The lock under which workers post their updates, and the model stays in the cache of the worker that serves them.
///
/// A request carries its two rows, so the server reads no data. The answer has t and the weights of the next row.
@safe struct DelegatedRowLock: RowLock {
    /// The start of a request. The features of both rows follow, and then the values of the first.
    @unsafe private struct Request {
        let readVersion: UInt64
        /// The worker's random state for rounding a penalty. Only the holder of the lock uses it.
        let dither: UnsafeMutablePointer<UInt64>?
        let derivative, divisor: Float
        let count, nextCount: UInt32
    }

    /// The value of t in an answer if the model takes no more updates.
    private static var closed: UInt64 { .max }

    /// What the serving worker does for a request. `apply` writes the answer, an 8-byte t followed by the weights, and
    /// returns its length in bytes.
    private struct Updates: DelegatedWork {
        let server: RowServer

        @inline(__always) func tryLock() -> Bool { server.window.tryLock() }
        @inline(__always) func unlock() { server.window.unlock() }

        @inline(__always) func apply(_ bytes: UnsafeRawPointer, of rank: Int, answer: UnsafeMutableRawPointer) -> Int {
            guard let t = server.window.beginUpdate(of: rank) else {
                unsafe answer.storeBytes(of: closed, as: UInt64.self)
                return 8
            }
            let request = unsafe bytes.load(as: Request.self)
            let featureCount = unsafe Int(request.count) &+ Int(request.nextCount)
            let features = unsafe (bytes + MemoryLayout<Request>.stride).assumingMemoryBound(to: UInt32.self)
            let values = unsafe UnsafeRawPointer(features + featureCount).assumingMemoryBound(to: Float.self)
            let gamma = server.worker.stepSize(ofNextUpdate: t)
            let size = unsafe server.stepSize(gamma, tau: t &- request.readVersion, divisor: request.divisor)
            unsafe withUnsafeTemporaryAllocation(of: Int.self, capacity: 3) { offsets in
                unsafe (offsets[0], offsets[1], offsets[2]) = unsafe (0, Int(request.count), featureCount)
                let rows = unsafe CSRRows(
                    rowOffsets: offsets.baseAddress!, indices: features, values: values, labels: values, rowCount: 2)
                let step = unsafe LinearStep(server.step, rows: rows, dither: request.dither)
                unsafe step.apply(0, derivative: request.derivative, stepSize: size)
                _ = unsafe step.read(1, into: (answer + 8).assumingMemoryBound(to: Float.self)) as Int
            }
            unsafe answer.storeBytes(of: t, as: UInt64.self)
            // The weights end with the intercept.
            return unsafe 8 &+ 4 &* (Int(request.nextCount) &+ 1)
        }
    }

    private var turn: DelegationTurn
    private var desk: RequestDesk<Updates>

    /// The board for these `workers`, whose rows have at most `longestRow` nonzeros.
    static func board(workers: Int, longestRow: Int) throws(InputError) -> RequestBoard {
        unsafe try RequestBoard(
            threads: workers, requestBytes: MemoryLayout<Request>.stride + 12 * longestRow,
            answerBytes: 8 + 4 * (longestRow + 1))
    }

    init(_ server: RowServer, _ board: RequestBoard, longestRow: Int) {
        let workers = server.worker.workers
        turn = DelegationTurn(rank: server.rank, of: workers)
        // A pause takes 3 to 50 ns, and a sweep about 10 ns for each nonzero at most.
        let pauses = 512 + workers * (32 + min(longestRow, 1_024))
        desk = board.desk(of: server.rank, pauses: pauses, Updates(server: server))
    }

    @inline(__always) mutating func apply(_ update: RowUpdate, waitStamp: UInt64) -> (t: UInt64, prediction: Float)? {
        write(update)
        turn.request(&desk)
        let server = desk.work.server
        server.worker.endWait(waitStamp)
        let t = unsafe desk.answer.load(as: UInt64.self)
        let weights = unsafe (desk.answer + 8).assumingMemoryBound(to: Float.self)
        return t == Self.closed ? nil : unsafe (t, server.step.prediction(update.nextRow, from: weights))
    }

    /// Writes the request for `update` into this worker's place on the board.
    @inline(__always) private func write(_ update: RowUpdate) {
        let step = unsafe desk.work.server.step
        let rows = unsafe step.rows
        let (first, next) = unsafe (rows.rowOffsets[update.row], rows.rowOffsets[update.nextRow])
        let count = unsafe rows.rowOffsets[update.row &+ 1] &- first
        let nextCount = unsafe rows.rowOffsets[update.nextRow &+ 1] &- next
        let request = unsafe Request(
            readVersion: update.readVersion, dither: step.dither, derivative: update.derivative,
            divisor: desk.work.server.divisor, count: UInt32(truncatingIfNeeded: count),
            nextCount: UInt32(truncatingIfNeeded: nextCount))
        let features = unsafe desk.request + MemoryLayout<Request>.stride
        unsafe (features + 4 &* (count &+ nextCount)).copyMemory(from: rows.values + first, byteCount: 4 &* count)
        unsafe (features + 4 &* count).copyMemory(from: rows.indices + next, byteCount: 4 &* nextCount)
        // The first cache line comes last, because the server may be polling it.
        unsafe features.copyMemory(from: rows.indices + first, byteCount: 4 &* count)
        unsafe desk.request.storeBytes(of: request, as: Request.self)
    }
}
