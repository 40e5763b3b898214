import Platform
import SwitchModel
import Testing
import Theory
import Training

struct GroupedAdviceTests {
    @Test func `slow links between groups change the advised exchange`() throws {
        let links = try NetworkLinks(
            TextLines("group 0-3\ngroup 4-7\nwithin 50us 10Gbps\nbetween 50us 1Gbps", name: ""))
        var advisor = Advisor(
            NetworkAdvice(parameters: 25_000_000, computeSeconds: 1.5, codecSecondsPerMegabyte: 0), seed: 1)
        advisor.algorithms = try Algorithm.list(parsing: "gradient-aggregation,local-sgd")
        func advised(over cost: NetworkCost) throws -> (exchange: String, seconds: Double) {
            let rows = try advisor.rows(workers: 8, over: cost, compressing: []).rows
            let choice = rows[NetworkAdvice.choice(rows.map(\.price.secondsPerGradient))]
            return (choice.candidate.exchange, choice.price.seconds)
        }
        let uniform = try advised(over: NetworkCost(links).between(0, 1))
        #expect(uniform.exchange == "halving-doubling")
        let grouped = try advised(over: NetworkCost(links))
        #expect(grouped.exchange == "hierarchical")
        // Six messages of 25 MB within a group, and two of 12.5 MB between the groups.
        #expect(abs(grouped.seconds - (1.5 + 8 * 50e-6 + 6 * 0.02 + 2 * 0.1)) < 1e-9)
    }
}
