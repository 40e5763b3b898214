import Foundation
import Planning
import Platform
import Preparation
import Testing
import Training

/// The library's way to the survey.
struct SurveyRequestTests {
    private let workspace: Workspace
    private var request: SurveyRequest

    init() throws {
        workspace = try Workspace()
        try workspace.write("rows", sampleRows(200))
        request = SurveyRequest(DataPlan(path: workspace.folder.path + "/rows"))
        (request.workers, request.budgetSeconds) = (2, 0.001)
    }

    @Test func `a program gets the parts, the rows and the commands of the verb`() throws {
        func outline(_ json: String) throws -> [String] {
            let record = try #require(try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any])
            let rows = try #require(record["rows"] as? [[String: Any]])
            return ["\(record["latency"] != nil)"]
                + rows.map { "\($0["algorithm"] ?? $0["codec"] ?? "") \($0["bytes"] ?? "")" }
                + (try StoredRun.all(in: json)).map { $0.text("identity.algorithm") }
        }
        let result = try request.run()
        #expect(try workspace.relaxed("survey rows --workers 2 --budget 1ms").code == 0)
        #expect(try outline(result.record) == outline(workspace.text("survey.json")))
        #expect(result.description.contains("1. With 2 workers"))
        #expect(!result.record.contains(workspace.folder.path) && !result.record.contains(CommandLine.arguments[0]))
    }

    @Test func `a stopped survey names the parts that are missing`() throws {
        let stop = StopRequest()
        stop.request()
        let result = try request.run(stop: stop)
        #expect(result.warnings.count { $0.hasSuffix("is missing: the survey was interrupted") } == 4)
        #expect(try result.page() == nil)
    }

    @Test(arguments: [0, -1, Double.nan]) func `a budget must be positive`(seconds: Double) {
        var request = request
        request.budgetSeconds = seconds
        #expect(throws: InputError.self) { try request.run() }
    }
}
