// Implements the functions of relaxed.h for the command, jobs and their results. The header documents them.

public import CRelaxed
import Command
import Glibc
import Platform
import Training

@_cdecl("relaxed_command")
public func runCommand(_ count: Int32, _ words: UnsafePointer<UnsafePointer<CChar>?>?) -> Int32 {
    // The exit code stays 2 if the command cannot start.
    var code: Int32 = 2
    let result = perform {
        code = runCommandLine(unsafe try texts(words, count: checked(count, in: 1...mostCommandWords, "argc"), "argv"))
    }
    if result != RELAXED_OK.rawValue {
        try? AtomicFile.write("error: \(unsafe String(cString: relaxed_last_error()))\n", to: "/dev/stderr")
    }
    return code
}

@_cdecl("relaxed_describe")
public func describe(_ text: UnsafeMutablePointer<CChar>?, _ capacity: Int, _ length: UnsafeMutablePointer<Int>?)
    -> Int32
{
    perform { unsafe try copy(Host.description(), to: text, capacity: capacity, length: length) }
}

@_cdecl("relaxed_job_start")
public func startJob(
    _ count: Int32, _ words: UnsafePointer<UnsafePointer<CChar>?>?, _ problem: UnsafePointer<relaxed_problem>?,
    _ job: UnsafeMutablePointer<UInt64>?
) -> Int32 {
    unsafe startJob(count, words, problem, with: nil, job)
}

@_cdecl("relaxed_job_start_with")
public func startJob(
    _ count: Int32, _ words: UnsafePointer<UnsafePointer<CChar>?>?, _ problem: UnsafePointer<relaxed_problem>?,
    with additions: UnsafePointer<relaxed_additions>?, _ job: UnsafeMutablePointer<UInt64>?
) -> Int32 {
    perform {
        let job = unsafe try checked(job, "job")
        unsafe job.pointee = 0
        let words = unsafe try texts(words, count: checked(count, in: 1...mostCommandWords, "count"), "words")
        var facts = unsafe try problem.map { unsafe try HostedProblem.Facts($0) }
        let added = unsafe try additions.map { unsafe try read($0, into: &facts) }
        unsafe job.pointee = Job.open.add(try Job(words, problem: facts, additions: added))
    }
}

@_cdecl("relaxed_job_wait")
public func waitForJob(_ handle: UInt64, _ seconds: Double) -> Int32 {
    call {
        let job = try Job.open[handle]
        guard job.join(deadline: try deadline(after: seconds)) else { return RELAXED_TIMEOUT }
        try job.checkOutcome()
        return RELAXED_OK
    }
}

@_cdecl("relaxed_job_cancel")
public func cancelJob(_ handle: UInt64) -> Int32 { perform { try Job.open[handle].cancel() } }

@_cdecl("relaxed_job_close")
public func closeJob(_ handle: UInt64) -> Int32 {
    perform {
        let unansweredRequests = try Job.open[handle].cancel(releasing: pthread_self())
        guard unansweredRequests == 0 else {
            throw CallError(RELAXED_BUSY, "another thread has a request of the job, and has not replied")
        }
        _ = try Job.open.remove(handle).join(deadline: .max)
    }
}

@_cdecl("relaxed_job_progress")
public func progressOfJob(_ handle: UInt64, _ progress: UnsafeMutablePointer<relaxed_progress>?) -> Int32 {
    perform {
        let report = try Job.open[handle].host.report
        unsafe try checked(progress, "progress").pointee = relaxed_progress(
            fraction: report.fraction, loss: report.loss ?? .nan, threads: Int64(report.threads),
            runs: Int64(report.runs.count))
    }
}

@_cdecl("relaxed_job_text")
public func textOfJob(
    _ handle: UInt64, _ which: Int32, _ text: UnsafeMutablePointer<CChar>?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    perform {
        let report = try Job.open[handle].host.report
        // The texts are in the order of the enum `relaxed_text`.
        let texts = [report.output, report.notes, report.activity, report.records, report.errorPlace]
        let chosen = texts[try checked(which, in: 0...texts.count - 1, "which")]
        unsafe try copy(chosen, to: text, capacity: capacity, length: length)
    }
}

@_cdecl("relaxed_summarise")
public func summarise(
    _ records: UnsafePointer<CChar>?, _ target: UnsafeMutablePointer<CChar>?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    perform {
        unsafe try copy(Host.summary(of: text(records, "records")), to: target, capacity: capacity, length: length)
    }
}

@_cdecl("relaxed_series")
public func listSeries(
    _ records: UnsafePointer<CChar>?, _ target: UnsafeMutablePointer<CChar>?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    perform {
        unsafe try copy(Host.series(in: text(records, "records")), to: target, capacity: capacity, length: length)
    }
}

@_cdecl("relaxed_study")
public func describeStudy(
    _ records: UnsafePointer<CChar>?, _ target: UnsafeMutablePointer<CChar>?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    perform {
        unsafe try copy(Host.study(in: text(records, "records")), to: target, capacity: capacity, length: length)
    }
}

@_cdecl("relaxed_run_record")
public func recordOfRun(
    _ handle: UInt64, _ run: Int64, _ text: UnsafeMutablePointer<CChar>?, _ capacity: Int,
    _ length: UnsafeMutablePointer<Int>?
) -> Int32 {
    perform { unsafe try copy(Job.open[handle].run(run).record, to: text, capacity: capacity, length: length) }
}

@_cdecl("relaxed_run_describe")
public func describeRun(_ handle: UInt64, _ run: Int64, _ facts: UnsafeMutablePointer<relaxed_run_facts>?) -> Int32 {
    perform {
        let run = try Job.open[handle].run(run)
        unsafe try checked(facts, "facts").pointee = relaxed_run_facts(
            parameter_count: Int64(run.parameters.count), serial: run.serial)
    }
}

@_cdecl("relaxed_run_parameters")
public func parametersOfRun(
    _ handle: UInt64, _ run: Int64, _ parameters: UnsafeMutablePointer<Float>?, _ count: Int64
) -> Int32 {
    perform {
        let kept = try Job.open[handle].run(run).parameters
        guard count == kept.count else { throw InputError(at: "count", found: "\(count)", expected: "\(kept.count)") }
        _ = unsafe try mutableBuffer(parameters, count: count, "parameters").update(fromContentsOf: kept)
    }
}
