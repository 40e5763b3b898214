import CInterface
import CRelaxed
import Foundation
import Testing

var lastError: String { String(cString: relaxed_last_error()) }

extension relaxed_result {
    /// The value as the C functions return it.
    var code: Int32 { rawValue }
}

func withCStrings<Result>(_ texts: [String], _ body: ([UnsafePointer<CChar>?]) throws -> Result) rethrows -> Result {
    let copies = texts.map { strdup($0) }
    defer { for copy in copies { free(copy) } }
    return try body(copies.map { UnsafePointer($0) })
}

/// Calls a function that copies text like `snprintf`, and returns the text.
func copiedText(_ copy: (UnsafeMutablePointer<CChar>?, Int, UnsafeMutablePointer<Int>) -> Int32) throws -> String {
    var length = 0
    try #require(copy(nil, 0, &length) == 0, "\(lastError)")
    var bytes = [CChar](repeating: 1, count: length + 1)
    try #require(copy(&bytes, bytes.count, &length) == 0)
    return String(decoding: bytes.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
}

func object(_ json: String) throws -> [String: Any] {
    try #require(JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any])
}

/// A host program for a problem whose row m has the loss (1/2) sum_i (x_i - (i + 1) (m + 1) / M)^2.
final class Client {
    static let (width, rows) = (4, 32)
    static let virtual = "--clock=virtual --compute=1ms"

    private(set) var job: relaxed_job = 0
    /// All requests so far, and the rows of each.
    private(set) var requests: [(facts: relaxed_request, rows: [Int64])] = []
    var figures: [String: Double] = [:]

    /// Starts a job. `change` may alter the problem. Without `hasProblem`, the job trains a built-in model.
    init(_ line: String, hasProblem: Bool = true, change: (inout relaxed_problem) -> Void = { _ in }) throws {
        try #require(Self.start(line, &job, hasProblem: hasProblem, change: change) == 0, "\(lastError)")
    }

    deinit { relaxed_job_close(job) }

    static func start(
        _ line: String, _ job: inout relaxed_job, hasProblem: Bool = true, change: (inout relaxed_problem) -> Void
    ) -> Int32 {
        let floats = [Float](repeating: 0, count: width) + (0..<rows).map { Float($0 % 2) }
        return floats.withUnsafeBufferPointer { floats in
            [Int64(1), 3].withUnsafeBufferPointer { layers in
                var problem = relaxed_problem(
                    size: MemoryLayout<relaxed_problem>.size, name: nil, x0: floats.baseAddress,
                    parameter_count: Int64(width), row_count: Int64(rows), test_row_count: 0,
                    labels: floats.baseAddress! + width, layer_sizes: layers.baseAddress, layer_count: 2, max_rows: 0,
                    step_size: 0)
                change(&problem)
                return withCStrings(line.split(separator: " ").map(String.init)) { words in
                    withUnsafePointer(to: problem) {
                        relaxed_job_start(Int32(words.count), words, hasProblem ? $0 : nil, &job)
                    }
                }
            }
        }
    }

    static func target(_ i: Int, row: Int64) -> Float { Float(i + 1) * Float(row + 1) / Float(rows) }

    /// Takes the next request; nil if the job has ended.
    func next(rank: Int = RELAXED_ANY_RANK) -> relaxed_request? {
        var request = relaxed_request()
        guard relaxed_next_request(job, Int32(rank), .infinity, &request) == 0 else { return nil }
        requests.append((request, Array(UnsafeBufferPointer(start: request.rows, count: Int(request.row_count)))))
        return request
    }

    func answer(_ request: relaxed_request) {
        if request.kind == RELAXED_GRADIENT.rawValue {
            let rows = UnsafeBufferPointer(start: request.rows, count: Int(request.row_count))
            for i in 0..<Self.width {
                request.gradient[i] = rows.reduce(0) { $0 + request.x[i] - Self.target(i, row: $1) } / Float(rows.count)
            }
            #expect(relaxed_reply_gradient(job, request.id) == 0)
        } else {
            let distances = (0..<Self.width).map { request.x[$0] - Self.target($0, row: 0) * Float(Self.rows + 1) / 2 }
            let loss = Double(distances.reduce(0) { $0 + $1 * $1 }) / 2
            let extra = request.kind == RELAXED_TEST.rawValue ? 100.0 : 0
            #expect(reply(request.id, figures.merging(["loss": loss + extra]) { own, _ in own }) == 0, "\(lastError)")
        }
    }

    func reply(_ id: UInt64, _ figures: [String: Double]) -> Int32 {
        withCStrings(Array(figures.keys)) { relaxed_reply_figures(job, id, Int32($0.count), $0, Array(figures.values)) }
    }

    /// Answers requests up to the first gradient, and returns that request.
    func firstGradient() throws -> relaxed_request {
        while true {
            let request = try #require(next())
            if request.kind == RELAXED_GRADIENT.rawValue { return request }
            answer(request)
        }
    }

    /// Answers all requests, and returns how the job has ended.
    @discardableResult
    func finish() -> Int32 {
        while let request = next() { answer(request) }
        return relaxed_job_wait(job, .infinity)
    }

    var progress: relaxed_progress {
        var progress = relaxed_progress()
        #expect(relaxed_job_progress(job, &progress) == 0)
        return progress
    }

    func text(_ which: relaxed_text) throws -> String {
        try copiedText { relaxed_job_text(job, Int32(which.rawValue), $0, $1, $2) }
    }

    func record(_ run: Int64 = 0) throws -> [String: Any] {
        try object(copiedText { relaxed_run_record(job, run, $0, $1, $2) })
    }

    func facts(_ run: Int64) throws -> relaxed_run_facts {
        var facts = relaxed_run_facts()
        try #require(relaxed_run_describe(job, run, &facts) == 0)
        return facts
    }

    func parameters(_ run: Int64 = 0) throws -> [Float] {
        var parameters = [Float](repeating: .nan, count: Int(try facts(run).parameter_count))
        try #require(relaxed_run_parameters(job, run, &parameters, Int64(parameters.count)) == 0)
        return parameters
    }
}
