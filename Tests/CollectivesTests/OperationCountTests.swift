import Collectives
import Compression
import SwitchModel
import Testing

struct OperationCountTests {
    @Test(arguments: [2, 3, 6, 7, 16])
    func `bisection counts the operations of every exchange`(workers: Int) throws {
        let coded = try ["sign", "bf16", "low-rank"].flatMap {
            try Exchange.all(with: CodecConfiguration(parsing: $0), count: 840, workers: workers, over: .free)
        }
        for exchange in Exchange.all(workers: workers, over: .free) + coded {
            let programs = try exchange.programs(
                for: Workload(count: 840), workers: workers, codecSecondsPerMegabyte: 1e-3, factors: [])
            for rank in 0..<programs.rankCount {
                let steps = (0..<40 * workers).filter { programs.operation(of: rank, at: $0) != nil }
                #expect(steps == Array(0..<programs.operationCount(of: rank)), "\(exchange.name)")
            }
        }
    }
}
