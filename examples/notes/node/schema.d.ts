export interface Schema {user:{relations:{};permissions:{}};note:{relations:{owner:"user";viewer:"user"};permissions:{share:"user";view:"user"}}}
