// Runs one command on a thread of its own. Any thread may use a job.

import CRelaxed
import Command
import Glibc
import Platform
import Training

/// The object behind a job handle: a running command, and the queue of its requests to the C caller.
final class Job: Sendable {
    static let open = Handles<Job>("job")

    /// The validated content of `relaxed_additions`.
    typealias Additions = (parts: [HostedPart], followsRuns: Bool, modelFolder: String?)

    let host: Host
    let queue = RequestQueue()
    /// How the job has ended; nil until then.
    private let ending = Locked<(outcome: Host.Outcome, wasCancelled: Bool)?>(nil)
    private let ended = Doorbell()
    /// The job's thread; nil after it has been joined.
    private let thread = Locked<pthread_t?>(nil)

    /// Starts the job.
    init(_ words: [String], problem: HostedProblem.Facts?, additions: Additions?) throws(CallError) {
        let problem = problem.map { [queue] in HostedProblem($0, queue: queue) }
        host = Host(
            words, problem: problem,
            parts: additions.map { [queue] in HostedParts($0.parts, queue: queue, problem: problem) },
            follower: additions?.followsRuns == true ? queue : nil, modelFolder: additions?.modelFolder)
        try start()
    }

    private func start() throws(CallError) {
        // The new thread inherits a mask that blocks signals. The host's signals then reach only the host's threads,
        // and a write to a closed pipe fails instead of killing the process. Signals for faults must stay unblocked.
        var blocked = sigset_t()
        var before = sigset_t()
        unsafe sigfillset(&blocked)
        for fault in [SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGABRT] { unsafe sigdelset(&blocked, fault) }
        unsafe pthread_sigmask(SIG_BLOCK, &blocked, &before)
        defer { unsafe pthread_sigmask(SIG_SETMASK, &before, nil) }

        // The library counts the job as active until its thread has freed everything.
        _ = relaxed_begin_work()
        var started = pthread_t()
        let job = unsafe Unmanaged.passRetained(self)
        let failure = unsafe startThread(
            &started,
            { job in
                unsafe Unmanaged<Job>.fromOpaque(job!).takeRetainedValue().run()
                relaxed_end_work()
                return nil
            }, job.toOpaque())
        guard failure == 0 else {
            unsafe job.release()
            relaxed_end_work()
            throw CallError(
                RELAXED_FAILED, "a thread could not be started: \(unsafe String(cString: strerror(failure)))")
        }
        thread.withLock { $0 = started }
    }

    private func run() {
        let outcome = host.run()
        ending.withLock { $0 = (outcome, host.stop.isRequested) }
        ended.ring()
        queue.cancel()
    }

    /// Cancels the job. Returns the number of requests that threads other than `thread` are still handling.
    @discardableResult
    func cancel(releasing thread: UInt? = nil) -> Int {
        host.stop.request()
        return queue.cancel(releasing: thread)
    }

    /// Waits until the job's thread has ended. Returns false if `deadline` comes first.
    func join(deadline: UInt64) -> Bool {
        // The bell rings only once, so wait until its count of rings is no longer 0.
        guard ended.wait(after: 0, deadline: deadline) else { return false }
        thread.withLock { if let thread = $0.take() { pthread_join(thread, nil) } }
        return true
    }

    /// Throws if the job failed or was cancelled. The job must have ended.
    func checkOutcome() throws(CallError) {
        guard let (outcome, wasCancelled) = ending.withLock({ $0 }) else { return }
        if wasCancelled { throw CallError(RELAXED_CANCELLED, "the job was cancelled") }
        switch outcome {
        case .done: return
        case .invalid(let line): throw CallError(RELAXED_INVALID, line)
        case .failed(let line): throw CallError(RELAXED_FAILED, line)
        }
    }

    /// The finished run with this index.
    func run(_ index: Int64) throws(InputError) -> Host.Run {
        let runs = host.report.runs
        if runs.isEmpty { throw InputError(at: "the job", "has no finished runs") }
        return runs[try checked(index, in: 0...runs.count - 1, "run")]
    }
}
