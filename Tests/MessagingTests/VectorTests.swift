import Messaging
import Testing

@Suite struct VectorTests {
    private func make(_ values: [Float]) throws -> Vector {
        let vector = try Vector(count: values.count)
        for (i, value) in values.enumerated() { vector[i] = value }
        return vector
    }

    private func values(_ vector: Vector) -> [Float] {
        vector.withSpan { span in (0..<span.count).map { span[$0] } }
    }

    @Test(arguments: [0, 1, 7, 16, 1_000]) func `a vector starts as zeros and computes element by element`(count: Int)
        throws
    {
        let numbers = (0..<count).map { Float($0) - 3 }
        let (x, g) = try (make(numbers), make(numbers.map { 2 * $0 }))
        #expect(try values(Vector(count: count)) == Array(repeating: 0, count: count))
        x.descend(0.5, along: g)
        #expect(values(x) == Array(repeating: 0, count: count))
        x.add(times: g)
        x.scale(by: -0.5)
        #expect(values(x) == numbers.map { -$0 })
        #expect(x.sumOfSquares == numbers.reduce(0) { $0 + Double($1 * $1) })
        x.fill(with: 4)
        x.average(with: g)
        #expect(values(x) == numbers.map { $0 + 2 } && values(g) == values(x))
    }

    @Test(arguments: [0, 1, 6, 12, 13]) func `a mix gives the same result from any first element`(first: Int) throws {
        let x = try make((0..<13).map { Float($0) / 3 })
        let u = try make((0..<13).map { 1 / Float($0 + 1) })
        let v = try make((0..<13).map { Float($0 * $0) })
        let mixed = try Vector(count: 13)
        let third: Float = 1 / 3
        u.withSpan { u in
            mixed.mix(0.5, times: x, third, times: u, from: first)
            #expect(values(mixed) == (0..<13).map { (0.5 * x[$0]).addingProduct(third, u[$0]) })
            v.withSpan { v in mixed.mix(0.5, times: x, third, times: u, 0.1, times: v, from: first) }
            #expect(
                values(mixed) == (0..<13).map { (0.5 * x[$0]).addingProduct(third, u[$0]).addingProduct(0.1, v[$0]) })
            mixed.fill(with: 1)
            mixed.add(third, times: u, minus: x, from: first)
        }
        #expect(values(mixed) == (0..<13).map { Float(1).addingProduct(third, u[$0] - x[$0]) })
    }

    @Test func `chunks cover a vector without overlap, and can be changed separately`() throws {
        let x = try Vector(count: 10)
        #expect((0..<4).flatMap { x.chunk($0, of: 4) } == Array(0..<10))
        let ones = try make(Array(repeating: 1, count: 10))
        x.copy(2..<4, from: ones)
        x.add(3, times: ones, in: 3..<5)
        #expect(values(x) == [0, 0, 1, 4, 3, 0, 0, 0, 0, 0])
        x.withMutableSpan { $0[9] = 8 }
        #expect(x[9] == 8)
    }
}
