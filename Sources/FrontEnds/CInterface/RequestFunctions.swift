// Implements the functions of relaxed.h for requests and replies. The header documents them.

public import CRelaxed
import Glibc
import Platform
import Training

/// The memory that `relaxed_hold` keeps mapped until `relaxed_release`, by handle. See PythonFunctions.h.
private let holds = Handles<[HeldPages]>("hold")

@_cdecl("relaxed_next_request")
public func nextRequest(
    _ handle: UInt64, _ rank: Int32, _ seconds: Double, _ request: UnsafeMutablePointer<relaxed_request>?
) -> Int32 {
    call {
        unsafe try Job.open[handle].queue.take(
            from: lane(of: rank), deadline: deadline(after: seconds), into: checked(request, "request"))
    }
}

@_cdecl("relaxed_reply_gradient")
public func replyWithGradient(_ handle: UInt64, _ id: UInt64) -> Int32 {
    perform { try Job.open[handle].queue.reply(to: id, with: .gradient) }
}

@_cdecl("relaxed_list_gradient")
public func listGradient(_ handle: UInt64, _ id: UInt64, _ ranges: UnsafePointer<Int64>?, _ count: Int64) -> Int32 {
    perform {
        let queue = try Job.open[handle].queue
        // Each range is two numbers: its first index and its length.
        let count = try checked(count, in: 0...Int(Int32.max) / 2, "the number of ranges")
        unsafe try queue.list(buffer(ranges, count: 2 * count, "ranges"), for: id)
    }
}

@_cdecl("relaxed_reply_and_next")
public func replyAndTakeNext(
    _ handle: UInt64, _ rank: Int32, _ seconds: Double, _ request: UnsafeMutablePointer<relaxed_request>?,
    _ returnedAt: UnsafeMutablePointer<UInt64>?
) -> Int32 {
    defer { unsafe returnedAt?.pointee = monotonicNanoseconds() }
    return call {
        let queue = try Job.open[handle].queue
        let lane = try lane(of: rank)
        let deadline = try deadline(after: seconds)
        let request = unsafe try checked(request, "request")
        unsafe try queue.reply(to: request.pointee.id, with: .gradient)
        return unsafe queue.take(from: lane, deadline: deadline, into: request)
    }
}

@_cdecl("relaxed_reply_figures")
public func replyWithFigures(
    _ handle: UInt64, _ id: UInt64, _ count: Int32, _ names: UnsafePointer<UnsafePointer<CChar>?>?,
    _ values: UnsafePointer<Double>?
) -> Int32 {
    perform {
        let queue = try Job.open[handle].queue
        let count = try checked(count, in: 1...64, "the number of figures")
        let names = unsafe try texts(names, count: count, "names")
        let values = unsafe try Array(buffer(values, count: count, "values"))
        var figures: [String: Double] = [:]
        for (name, value) in zip(names, values) {
            let place = "the figure \"\(name)\""
            if figures.updateValue(value, forKey: name) != nil { throw InputError(at: place, "is given twice") }
            if ["accuracy", "auc"].contains(name), value < 0 || value > 1 {
                throw InputError(at: place, found: "\(value)", expected: "a share from 0 to 1")
            }
        }
        if figures["loss"] == nil { throw InputError(at: "the figure \"loss\"", "is missing") }
        try queue.reply(to: id, with: .figures(figures))
    }
}

@_cdecl("relaxed_hold")
public func holdMemory(_ handle: UInt64, _ id: UInt64, _ hold: UnsafeMutablePointer<UInt64>?) -> Int32 {
    perform {
        let pages = try Job.open[handle].queue.hold(id)
        let hold = unsafe try checked(hold, "hold")
        unsafe hold.pointee = pages.isEmpty ? 0 : holds.add(pages)
    }
}

@_cdecl("relaxed_release")
public func releaseMemory(_ hold: UInt64) -> Int32 { perform { try holds.remove(hold) } }

/// Selects the requests that a caller takes: all, those of one worker, or (with nil) those that belong to no worker.
private func lane(of rank: Int32) throws(InputError) -> RequestQueue.Lane {
    let rank = try checked(rank, in: RELAXED_ANY_RANK...Int(Int32.max), "rank")
    if rank == RELAXED_ANY_RANK { return .all }
    return .worker(rank == RELAXED_NO_RANK ? nil : rank)
}

extension RequestQueue {
    fileprivate func take(
        from lane: Lane, deadline: UInt64, into target: UnsafeMutablePointer<relaxed_request>
    ) -> relaxed_result {
        switch take(from: lane, deadline: deadline, thread: pthread_self()) {
        case .timeout: return RELAXED_TIMEOUT
        case .closed: return RELAXED_ENDED
        case .request(let request):
            let kind =
                switch request.kind {
                case .gradient: RELAXED_GRADIENT
                case .trainingFigures: RELAXED_LOSS
                case .testFigures: RELAXED_TEST
                case .call: RELAXED_CALL
                }
            let minibatch = request.minibatch
            unsafe target.pointee = relaxed_request(
                id: request.id, kind: Int32(kind.rawValue), rank: Int32(minibatch?.worker ?? RELAXED_NO_RANK),
                serial: request.serial, seed: minibatch?.seed ?? 0, step: UInt64(minibatch?.step ?? 0),
                x: UnsafePointer(bitPattern: request.x), rows: UnsafePointer(bitPattern: request.rows),
                row_count: Int64(request.rowCount), gradient: UnsafeMutablePointer(bitPattern: request.gradient))
            return RELAXED_OK
        }
    }
}
