import Foundation
import Testing

/// A run of a record, as untyped JSON.
struct StoredRun {
    let json: [String: Any]

    /// The value at a path such as `settings.options.epochs`.
    subscript<Value>(path: String, as _: Value.Type = Value.self) -> Value? {
        path.split(separator: ".").reduce(json as Any?) { ($0 as? [String: Any])?[String($1)] } as? Value
    }

    func text(_ path: String) -> String { self[path] ?? "-" }
    var lastPoint: [String: Any] { (json["points"] as? [[String: Any]])?.last ?? [:] }

    /// Everything that the seed determines in a virtual run, as text. Doubles are printed with all their digits.
    func results() throws -> String {
        let keys = ["points", "staleness", "status", "updates", "seconds", "workerLosses", "tuning", "settings"]
        var results = json.filter { keys.contains($0.key) }
        results["settings"] = (json["settings"] as? [String: Any])?.filter { $0.key != "options" }
        return String(
            decoding: try JSONSerialization.data(withJSONObject: results, options: .sortedKeys), as: UTF8.self)
    }

    static func all(in text: String) throws -> [StoredRun] {
        let record = try #require(try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any])
        return (record["runs"] as? [[String: Any]] ?? [record]).map(StoredRun.init)
    }
}

extension Workspace {
    /// The runs of a command that must succeed.
    func runs(_ line: String) throws -> [StoredRun] {
        let outcome = try relaxed(line + " --json -")
        try #require(outcome.code == 0, "\(line): \(outcome.errors)")
        return try StoredRun.all(in: outcome.output)
    }
}
